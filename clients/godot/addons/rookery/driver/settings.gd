extends RefCounted
## Resolves the client's properties and command-line arguments into the server's URL, the TLS trust settings and the
## account store.

const _AccountCalls := preload("account_calls.gd")
const _AccountStore := preload("account_store.gd")
const _Driver := preload("driver.gd")
const _Identity := preload("identity.gd")
const _InstanceSlot := preload("instance_slot.gd")
const _Places := preload("../session/places.gd")
const _Refusal := preload("../session/refusal.gd")

var _slot: _InstanceSlot
## The settings that were applied last.
var _applied := []


## Returns the value of `--rookery-NAME=VALUE` on the command line, or `otherwise`.
static func argument(name: String, otherwise: String) -> String:
	var prefix := "--rookery-%s=" % name
	for given in OS.get_cmdline_user_args() + OS.get_cmdline_args():
		if given.begins_with(prefix):
			return given.trim_prefix(prefix)
	return otherwise


## Applies the client's settings for the next sign-in. Returns an empty dictionary, or an [code]error[/code] if they are
## invalid.
func apply(client: Node, driver: _Driver, identity: _Identity) -> Dictionary:
	var typed := argument("url", client.url)
	var place := _Places.normalize(typed)
	if not place:
		return _Refusal.error("bad_url", '"%s" is not the URL of a server, such as http://127.0.0.1:7700' % typed)
	var profile := argument("profile", client.profile).strip_edges()
	var settings := [place, profile, client.remembers_sign_in, client.learns_nodes, client.trusted_certificate]
	if settings == _applied:
		return {}
	var certificate: X509Certificate = client.trusted_certificate
	var path := argument("ca", "")
	if path:
		certificate = X509Certificate.new()
		if not FileAccess.file_exists(path) or certificate.load(path) != OK:
			return _Refusal.error("bad_certificate", '"%s" is not a file with a certificate in PEM' % path)
	_applied = settings
	# The account and the session belong to the server before, and its tokens must reach no other.
	client.close()
	identity.account = {}
	driver.tls = TLSOptions.client(certificate)
	identity.calls = _AccountCalls.new(driver.waits, _Places.new(place, client.learns_nodes), driver.tls)
	identity.store = _store(place, profile, client.remembers_sign_in)
	return {}


## Frees the instance's slot for another client.
func release() -> void:
	if _slot:
		_slot = null
		_applied = []


func _store(place: String, profile: String, is_on_disk: bool) -> _AccountStore:
	if profile or not is_on_disk or not OS.is_debug_build() or not OS.has_feature("pc"):
		return _AccountStore.new(place, profile, is_on_disk)
	if not _slot:
		_slot = _InstanceSlot.new()
	return _AccountStore.new(place, "instance %d" % _slot.number if _slot.number > 1 else "", _slot.number > 0)
