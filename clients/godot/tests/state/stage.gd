extends RookeryWorld
## A copy of synced state for tests, which runs without a session and in virtual time.

const Receiver := preload("res://addons/rookery/state/receiver.gd")

var now := 0.0
## The inputs that were sent. `settlers` has the callback of each, which is told whether it was applied.
var inputs: Array[Dictionary] = []
var settlers: Array[Callable] = []
var written: Array[PackedByteArray] = []


func _init(match_id: String) -> void:
	super(Receiver.new())
	_receiver.wrote.connect(_on_wrote)
	_submitted.connect(_on_submitted)
	_seat(match_id, 1, 20.0)


func hear(frame: PackedByteArray) -> bool:
	return _receiver.hear_frame(frame)


func draw() -> Dictionary:
	_drawn_in = -1
	return shown


func _now() -> float:
	return now


func _on_wrote(frame: PackedByteArray) -> void:
	written.append(frame)


func _on_submitted(input: Dictionary, settled: Callable) -> void:
	inputs.append(input)
	settlers.append(settled)
	input.n = inputs.size()
