extends RefCounted
## An entity: a row of synced state whose identity survives reconnects and schema changes.

const _Entity := preload("entity.gd")
const _Table := preload("table.gd")

var parent: _Entity
var key: Variant
var table: _Table
## The raw column values of the entity's row, which the decoder changes in place.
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
