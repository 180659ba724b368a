extends RefCounted
## Numbers the running instances of a project, so that each can sign in as a different player.
##
## An instance holds its slot by binding a UDP port on the loopback address, on which nothing is sent or read. The
## engine has no file locks, and the system frees a port however the process ends.

const _SLOTS := 16
# Below the ports that systems give to outgoing connections. Each project has its own block.
const _FIRST_PORT := 20_000
const _BLOCKS := 600

## This instance's number: the lowest slot that was free, starting at 1, or 0 if none was.
var number := 0

var _lock := PacketPeerUDP.new()


func _init() -> void:
	var first := _FIRST_PORT + OS.get_user_data_dir().hash() % _BLOCKS * _SLOTS
	for slot in _SLOTS:
		if _lock.bind(first + slot, "127.0.0.1") == OK:
			number = slot + 1
			return
