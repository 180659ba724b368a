extends RefCounted
## Stores the account of one server and profile: in [code]user://rookery[/code], in a browser's storage, or only in
## memory.
##
## A refresh token is single-use, and several processes may share the file. So the file is reread on each use, and is
## replaced atomically. In a browser the file is used only while the storage has no entry: either the 0.4.0 add-on wrote
## the file, or the browser refuses to store anything.

const _BrowserStorage := preload("browser_storage.gd")
const _Json := preload("json.gd")

const _FOLDER := "user://rookery"

var _path := ""
var _browser: _BrowserStorage
## The in-memory copy of the account, used while it is not saved in a file.
var _held := {}


func _init(place: String, profile: String, is_on_disk: bool) -> void:
	if is_on_disk:
		var readable := ("%s %s" % [place.get_slice("://", 1), profile]).strip_edges().validate_filename().left(80)
		_path = "%s/%s %s.json" % [_FOLDER, readable, ("%s %s" % [place, profile]).sha256_text().left(12)]
		_browser = _BrowserStorage.new(_path.get_file())


## Returns the account, or an empty dictionary.
func read() -> Dictionary:
	if _held or not _path:
		return _held
	var text := _browser.read()
	if not text and FileAccess.file_exists(_path):
		text = FileAccess.get_file_as_string(_path)
	var account: Variant = _Json.parse(text)
	if account is Dictionary and account.get("access_token") is String and account.get("player") is String:
		return account
	return {}


## Stores an account, or deletes the stored one if [code]account[/code] is empty.
func write(account: Dictionary) -> void:
	_held = {}
	if _path and account and _save(account):
		return
	var kept := read()
	_held = account
	# Older tokens must not stay behind, since the server takes their reuse for theft. A guest's device outlasts that.
	var is_of_use: bool = kept.get("refresh_token") == account.get("refresh_token") or kept.has("guest")
	if kept and not (account and kept.player == account.player and is_of_use):
		# An empty entry hides the copy of the file that another tab may have.
		_browser.write("{}")
		_remove_file()


## Replaces the stored account with [code]next[/code], but only if it still has the tokens of [code]old[/code].
func swap(old: Dictionary, next: Dictionary) -> void:
	if old.get("refresh_token") and read().get("refresh_token") == old.refresh_token:
		write(next)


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
