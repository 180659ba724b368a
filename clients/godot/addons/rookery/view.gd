class_name RookeryView
extends RefCounted
## The base of the typed classes that [code]rookery sdk --lang gdscript[/code] writes.
##
## A view reads and writes the dictionary that it was made with, and so stays current with it.

## The dictionary behind the view.
var raw: Dictionary


func _init(dictionary: Dictionary = {}) -> void:
	raw = dictionary
