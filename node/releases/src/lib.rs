//! Numbered releases of a game: its modules, its page and its queues.
