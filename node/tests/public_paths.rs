//! The paths of the library `rookery` that were released keep working, in whichever crate the code lies.

#[allow(unused_imports, reason = "this file compiles only while each of them exists")]
use rookery::{
    admin::{
        drain::task as _,
        operations as _,
        ops::{content as _, modules as _, view as _},
        pages::{live as _, playground as _},
    },
    base::{
        backoff as _, clock as _, config::text as _, context as _, log as _, metrics as _, retry as _, signature as _,
        store as _, traces as _,
    },
    cluster::{
        channels as _, clocks as _, directory as _, draining as _, leader as _, member as _, peers as _, placement as _,
    },
    hosting::{
        create as _, executor_host as _, list as _, locate as _, mail as _, matches as _,
        modules::{precompile as _, task as _},
        moving as _,
        owner::{
            capacity as _, executor as _, fence as _, lanes as _, lease as _, log_limit as _, primary as _, room as _,
            save_schedule as _, saver as _, stream as _, throttle as _,
        },
        recordings as _, records as _, replication as _, searches as _, start_record as _, takeover as _,
        upgrading as _,
    },
    node as _,
    players::{
        auth as _,
        gateway::{
            affinity as _, handshake as _, http as _, limits as _, outbox as _, proxies as _, renewal as _,
            settings as _, tls as _,
        },
        session::{
            encoded as _, host as _, hub as _, link as _, listener as _, player_search as _, registry as _,
            services as _,
        },
    },
    services::{
        changes as _, chat as _, content as _, dispatch as _, effects as _, keys as _,
        matchmaker::{form as _, notifications as _, property as _, view as _},
        party as _, presence as _, storage as _,
        worlds::{overview as _, placement as _, view as _},
    },
    tools::{
        cli::build as _,
        demo as _,
        dev::project as _,
        fuzzing as _, load as _,
        script::{site as _, types as _},
    },
};

#[test]
fn released_items_are_found_by_their_released_paths() {
    use rookery::hosting::owner::lease::{LEASE_MS, Lease, MARGIN_MS};

    assert_eq!(Lease::new(0).until_ms(), LEASE_MS - MARGIN_MS);
    assert_eq!((LEASE_MS, rookery::cluster::leader::TTL_MS), (10_000, 6_000));
    assert_eq!(rookery::tools::cli::EXIT_USAGE, 64);
    assert!(rookery::base::config::Config::default().cluster.seeds.is_empty());
}
