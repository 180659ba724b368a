//! Checks docs/reference/watching.md against real nodes. All tests use the game tests/guests/parlour.

mod access;
mod audience;
mod comparison;
mod delay;
mod film;
mod moderation;
mod parlour;
mod seeded;
