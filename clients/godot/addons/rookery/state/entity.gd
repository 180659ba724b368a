extends RefCounted
## A row with an identity that outlasts connections and schemas.

const Entity := preload("entity.gd")
const Table := preload("table.gd")

var parent: Entity
var key: Variant
var table: Table
## The fields' values. A change replaces the array, so that the past can keep it.
var values: Array
## The match time of the last change.
var changed_at: int
## Whether the entity is in the newest state.
var is_there := true
