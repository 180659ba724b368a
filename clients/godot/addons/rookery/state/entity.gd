extends RefCounted
## A row with an identity that outlasts connections and schemas.

const _Entity := preload("entity.gd")
const _Table := preload("table.gd")

var parent: _Entity
var key: Variant
var table: _Table
## The columns of its row, which the decoder changes in place.
var words: PackedInt32Array
var blobs: Dictionary
## The match time of the last change.
var changed_at: int
## Whether the entity is in the newest state.
var is_there := true


## Returns the fields' values in the newest state.
func values() -> Array:
	var all := []
	for field in table.fields:
		all.append(field.read(words, blobs))
	return all
