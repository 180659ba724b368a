//! Tests the services around matches on real node processes: accounts, the backend, chat, queues and so on.

mod services {
    mod accounts;
    mod backend;
    mod certificates;
    mod chat;
    mod content;
    mod cross_cutting;
    mod defaults;
    mod issuer;
    mod jobs;
    mod kept_recordings;
    mod leaderboards;
    mod lost_writes;
    mod matchmaking;
    mod mods;
    mod operator_tokens;
    mod pages;
    mod passwords;
    mod players;
    mod presence;
    mod providers;
    mod releases;
    mod reserved_key;
    mod rooms;
    mod social;
    mod storage;
    mod visitors;
    mod watching;
}
