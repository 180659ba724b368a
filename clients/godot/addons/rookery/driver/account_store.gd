extends RefCounted
## Stores the sign-ins of one server and profile: in [code]user://rookery[/code], in a browser's storage, or only in
## memory.
##
## There is a guest, and beside it an account with a password or a provider. Neither takes the other's place, since a
## guest has no other way in. What is stored is the account with the guest in its field [code]aside[/code], or else the
## guest.
##
## A refresh token is single-use, and several processes may share the file. So the file is reread on each use, and is
## replaced atomically. In a browser the file is used only while the storage has no entry: either the 0.4.0 add-on wrote
## the file, or the browser refuses to store anything.

const _BrowserStorage := preload("browser_storage.gd")
const _Json := preload("json.gd")

const _FOLDER := "user://rookery"

var _path := ""
var _browser: _BrowserStorage
## The in-memory copy of what is stored, used while it is not saved in a file.
var _held := {}
## A portal may serve other games from the same origin, which can read the storage. So there an account with a password
## or a provider stays in [member _hidden].
var _hides_account := false
var _hidden := {}
## Whether the file is there and could not be opened. It may hold a guest, so it is not replaced.
var _is_unreadable := false


func _init(place: String, profile: String, is_on_disk: bool) -> void:
	if is_on_disk:
		var readable := ("%s %s" % [place.get_slice("://", 1), profile]).strip_edges().validate_filename().left(80)
		_path = "%s/%s %s.json" % [_FOLDER, readable, ("%s %s" % [place, profile]).sha256_text().left(12)]
		_browser = _BrowserStorage.new(_path.get_file())
		_hides_account = _BrowserStorage.is_in_portal()


## Returns the account with a password or a provider, or else the guest, or else an empty dictionary.
func first() -> Dictionary:
	var all := _all()
	return all[0] if all else {}


func guest() -> Dictionary:
	var guests := _all().filter(_is_guest)
	return guests[0] if guests else {}


func of(player: Variant) -> Dictionary:
	var own := _all().filter(func(kept: Dictionary) -> bool: return kept.get("player") == player)
	return own[0] if own else {}


## Stores a sign-in in the place of the same player's, and of the other one of its kind.
func put(account: Dictionary) -> void:
	var all := _without(account.player).filter(
		func(kept: Dictionary) -> bool: return _is_guest(kept) != _is_guest(account)
	)
	_write(all + [account] if _is_guest(account) else [account] + all)


func remove(player: Variant) -> void:
	if of(player):
		_write(_without(player))


## Replaces a stored sign-in with [code]next[/code], or removes it if that is empty, but only if it still has the tokens
## of [code]old[/code].
func swap(old: Dictionary, next: Dictionary) -> void:
	if not old.get("refresh_token") or of(old.player).get("refresh_token") != old.refresh_token:
		return
	if next:
		put(next)
	else:
		remove(old.player)


static func _is_guest(account: Dictionary) -> bool:
	return account.get("guest") is Dictionary


func _without(player: Variant) -> Array:
	return _all().filter(func(kept: Dictionary) -> bool: return kept.get("player") != player)


func _all() -> Array:
	var account := _read().duplicate()
	var aside: Variant = account.get("aside")
	account.erase("aside")
	var stored := ([account] if account else []) + ([aside.duplicate()] if aside is Dictionary else [])
	return [_hidden.duplicate()] + stored.filter(_is_guest) if _hidden else stored


func _read() -> Dictionary:
	if _held or not _path:
		return _held
	var text := _browser.read()
	_is_unreadable = false
	if not text and FileAccess.file_exists(_path):
		text = FileAccess.get_file_as_string(_path)
		_is_unreadable = FileAccess.get_open_error() != OK
	var account: Variant = _Json.parse(text)
	if account is Dictionary and account.get("access_token") is String and account.get("player") is String:
		return account
	return {}


func _write(all: Array) -> void:
	if _hides_account:
		_hidden = all[0] if all and not _is_guest(all[0]) else {}
		all = all.filter(_is_guest)
	var item: Dictionary = all[0].duplicate() if all else {}
	if all.size() > 1:
		item["aside"] = all[1]
	_held = {}
	if _path and item and not _is_unreadable and _save(item):
		return
	# Older tokens must not stay behind, since the server takes their reuse for theft. A guest's device outlasts that,
	# and is worth more than an account's sign-in.
	var is_of_use := _all().any(
		func(kept: Dictionary) -> bool:
			if _is_guest(kept):
				return all.any(_is_guest)
			return kept.get("refresh_token") == item.get("refresh_token")
	)
	if _read() and not is_of_use:
		# An empty entry hides the copy of the file that another tab may have.
		_browser.write("{}")
		_remove_file()
	_held = item


func _remove_file() -> void:
	if FileAccess.file_exists(_path):
		DirAccess.remove_absolute(_path)


func _save(account: Dictionary) -> bool:
	if _browser.write(_Json.write(account)):
		_remove_file()
		return true
	DirAccess.make_dir_recursive_absolute(_FOLDER)
	var draft := "%s.%d" % [_path, randi()]
	var file := FileAccess.open(draft, FileAccess.WRITE)
	if file:
		if OS.get_name() in ["Linux", "macOS"]:
			FileAccess.set_unix_permissions(draft, FileAccess.UNIX_READ_OWNER | FileAccess.UNIX_WRITE_OWNER)
		file.store_string(_Json.write(account))
		file.close()
		# On a full disk the draft is short, and Godot 4.3 does not say so.
		if (
			FileAccess.get_file_as_string(draft) == _Json.write(account)
			and DirAccess.rename_absolute(draft, _path) == OK
		):
			return true
		DirAccess.remove_absolute(draft)
	push_warning("Rookery: %s cannot be written, so the sign-in is not remembered" % _path)
	return false
