extends RefCounted
## Matches a list's items before and after a frame. Frames address lists by index, so items are recognized by their
## values.
##
## docs/reference/clients.md has the rules. Items are passed by index, in ascending order. Each is an array: the item's
## whole content, followed by a struct's own fields that are not smooth.

const _Paths := preload("paths.gd")


## Maps each list index after the frame to the index that its item had before. [code]id[/code] is the position of the
## field [code]id[/code] in an item's array, or 0 if there is none.
static func origins_of(before: Dictionary, after: Dictionary, id: int) -> Dictionary:
	var origins := _pairs(before, after, {}, 0)
	if after.is_empty() or after.values()[0].size() == 1:
		return origins
	# Items that have changed are known by `id`, or by the field that finds the most of them and moves the fewest.
	var best := {}
	var most := 0.0
	var has_id := id > 0 and _tells_apart(before, id) and _tells_apart(after, id)
	for field: int in [id] if has_id else range(1, after.values()[0].size()):
		if not (_tells_apart(before, field) and _tells_apart(after, field)):
			continue
		var found := _pairs(before, after, origins, field)
		var unmoved := found.keys().filter(func(to: int) -> bool: return found[to] == to).size()
		var score := found.size() + unmoved / (found.size() + 1.0)
		if score > most:
			best = found
			most = score
	origins.merge(best)
	return origins


## Matches each struct that is still unmatched to the old item at the same index, unless that item is already matched.
static func keep_places(before: Dictionary, after: Dictionary, origins: Dictionary) -> void:
	var taken := set_of(origins.values())
	for place: int in after:
		if not origins.has(place) and before.has(place) and not taken.has(place):
			origins[place] = place


static func set_of(members: Array) -> Dictionary:
	var found := {}
	for member: Variant in members:
		found[member] = true
	return found


static func _tells_apart(items: Dictionary, field: int) -> bool:
	return set_of(items.values().map(func(item: Array) -> Variant: return item[field])).size() == items.size()


# Pairs items that agree in a field and have no partner yet: first those in the same place, then in their order.
static func _pairs(before: Dictionary, after: Dictionary, known: Dictionary, field: int) -> Dictionary:
	var found := {}
	var taken := set_of(known.values())
	var waiting := {}
	var places := before.keys()
	places.reverse()
	for place: int in places:
		if taken.has(place):
			continue
		var name: Variant = before[place][field]
		if after.has(place) and not known.has(place) and _Paths.is_equal(after[place][field], name):
			found[place] = place
		else:
			waiting.get_or_add(name, []).append(place)
	for place: int in after:
		if not known.has(place) and not found.has(place) and waiting.get(after[place][field]):
			found[place] = waiting[after[place][field]].pop_back()
	return found
