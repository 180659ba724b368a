extends Node2D
## Signs in, joins a race and shows its state. The cars need no code here: see the nodes Spawner and Predictor.

const MODULE := "template-game"
const BIRDS: Array[String] = ["Rook", "Wren", "Finch", "Heron", "Swift", "Jay", "Kite", "Lark", "Raven", "Tern", "Owl"]
const RETRY_SECONDS := 3.0

var race: RookeryMatch
var state := GameState.new()
var news := ""
var is_autopilot := "--autopilot" in OS.get_cmdline_user_args()

@onready var client: RookeryClient = $Client
@onready var status: Label = $Status
@onready var countdown: Label = $Countdown
@onready var scores: RichTextLabel = $Scores


func _ready() -> void:
	client.link_changed.connect(show_race.unbind(1))
	client.went_offline.connect(func(why: RookeryResult) -> void: status.text = "Offline: %s" % why.message)
	play()


func play() -> void:
	var result := await client.sign_in_guest(BIRDS.pick_random())
	if result.ok:
		# After a restart of the game, this leads back to the same race.
		result = await client.quick(MODULE)
	if not result.ok:
		# A call is aborted when the game quits.
		if result.code != "aborted":
			play_later(result.message)
		return
	race = result.game_match
	state = GameState.new(race.world.state)
	race.world.changed.connect(show_race)
	race.waiting_changed.connect(show_race.unbind(1))
	race.data_received.connect(func(data: Dictionary) -> void: news = "%s wins!" % data.winner)
	race.over.connect(play_later.bind("The race is over").unbind(2))
	show_race()


func play_later(why: String) -> void:
	race = null
	status.text = "%s. Trying again…" % why
	get_tree().create_timer(RETRY_SECONDS).timeout.connect(play)


## Returns the player's input for one step. The predictor calls this for each step, and makes no step if it returns
## null.
func read_input(row: Dictionary) -> Variant:
	if state.countdown > 0:
		return null
	if is_autopilot:
		return Driving.autopilot(GameState.RacersRow.new(row))
	var turn := holds("ui_right", KEY_D) - holds("ui_left", KEY_A)
	return GameState.drive_input(turn, holds("ui_up", KEY_W) > 0.0)


## The predictor calls this to move the own car, as the match will.
func step(row: Dictionary, input: Dictionary) -> void:
	Driving.drive(row, input)


func holds(action: StringName, key: Key) -> float:
	return 1.0 if Input.is_physical_key_pressed(key) else Input.get_action_strength(action)


func show_race() -> void:
	if not race:
		return
	var own := state.racers.at(race.seat)
	if client.link != RookeryClient.Link.ONLINE:
		status.text = "Reconnecting…"
	elif race.waiting:
		status.text = "The game is paused. It continues when the server is back."
	elif state.countdown > 0:
		status.text = news if news else "Drive with the arrow keys, or W, A and D"
	elif own:
		status.text = "Lap %d of %d" % [Driving.laps_of(own) + 1, state.laps]
	elif state.laps > 0:
		# The state has come, and has no car for this client.
		status.text = "You are watching"
	countdown.text = str(state.countdown) if state.countdown > 0 else ""
	show_scores()


func show_scores() -> void:
	var seats := state.racers.keys()
	seats.sort_custom(
		func(one: int, other: int) -> bool: return state.racers.at(one).passed > state.racers.at(other).passed
	)
	scores.clear()
	scores.push_paragraph(HORIZONTAL_ALIGNMENT_CENTER)
	for place in seats.size():
		var racer := state.racers.at(seats[place])
		scores.push_color(Car.colour_of(seats[place]))
		# Unlike `append_text`, this shows a player's name as it is.
		scores.add_text("   %d. %s%s   " % [place + 1, racer.name, " (%d)" % racer.wins if racer.wins else ""])
		scores.pop()
