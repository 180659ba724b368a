class_name Car
extends Node2D
## One racer's car. Its Binder node sets its position, its angle and its name: see that node's fields in the inspector.

const COLOURS: Array[Color] = [
	Color("ffcf4d"),
	Color("5cc8ff"),
	Color("ff7d8a"),
	Color("8ee887"),
	Color("d49bff"),
	Color("ffa45c"),
	Color("6ff0dd"),
	Color("f2f2f2"),
]

@onready var binder: RookeryBinder = $Binder
@onready var racer := GameState.RacersRow.new(binder.row)
@onready var dust: CPUParticles2D = $Body/Dust


static func colour_of(seat: int) -> Color:
	return COLOURS[(seat - 1) % COLOURS.size()]


func _ready() -> void:
	$Body/Paint.color = colour_of(binder.key)
	$Name.modulate = colour_of(binder.key)
	$Halo.visible = binder.is_own
	z_index = 1 if binder.is_own else 0


func _process(_delta: float) -> void:
	dust.emitting = Vector2(racer.vx, racer.vy).length() > 2.0
