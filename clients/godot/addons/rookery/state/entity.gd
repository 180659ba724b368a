extends RefCounted
## A row with an identity that outlasts connections and schemas.

const _Entity := preload("entity.gd")
const _Table := preload("table.gd")

var parent: _Entity
var key: Variant
var table: _Table
## The fields' values in the newest state.
var values: Array
## The match time of the last change.
var changed_at: int
## Whether the entity is in the newest state.
var is_there := true
