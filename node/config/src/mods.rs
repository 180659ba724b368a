//! The configuration keys for mods, including each modder's quotas.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::faults::Faults;
use super::setting::section;
use super::units::{MODULE_BYTES_MAX, Size, parse_duration, print_duration};

section! {
    /// Game modes that strangers publish with a token of the class `mod`. Nothing of this applies before the first such token is made.
    ModsSection {
        /// Whether the client listener takes modders' requests: only over TLS, and only with a token of the class `mod`. Set it for
        /// modders who must not reach the operators' listener.
        public: bool = false,
        /// The module whose schemas of state and inputs each mod must fit, so that the game's own client can play it.
        base: Option<String> = None,
        /// Whether a mod is left out of `module.list` until `rookery mod approve`, and again whenever its texts change.
        approval: bool = false,
        /// Whether mods run although `modules.keys` is set. They are never signed.
        unsigned: bool = false,
        /// The CPU time that all mods together get in a second on this node; a quarter of its processors when it is not set.
        cpu: Option<Duration> = None,
        /// The memory that the matches of all mods may take on this node; a quarter of its memory when it is not set. A match counts with
        /// twice its `match_memory`, since it keeps a snapshot.
        memory: Option<Size> = None,
        /// What all mods together may send in a second from this node; 2 MiB for each processor when it is not set.
        traffic: Option<Size> = None,
        /// The operations on the database that all mods together get in a second on this node.
        operations: u32 = 300,
        /// After this time the process that compiles a mod is killed. The first script on a node takes longest, with its engine.
        compile_timeout: Duration = Duration::from_secs(90),
        /// With more memory than this the process that compiles a mod ends. Only Linux enforces it.
        compile_memory: Size = Size::mib(1 << 10),
        quotas: QuotasSection = QuotasSection::default(),
    }
}

/// Declares each quota once: as a key, and as a variant of [`Quota`].
macro_rules! quotas {
    ($($(#[doc = $doc:literal])* $variant:ident $key:ident: $type:ty = $default:expr,)*) => {
        section! {
            /// What each modder gets for all their mods together, unless `rookery mod set` says otherwise.
            QuotasSection {
                $($(#[doc = $doc])* $key: $type = $default,)*
            }
        }

        /// One of a modder's quotas, a key of `mods.quotas`. Amounts are counts, bytes or microseconds.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Quota {
            $($variant,)*
        }

        impl Quota {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => stringify!($key),)*
                }
            }

            /// Parses an amount for this quota, written as in the configuration.
            ///
            /// # Errors
            /// A message that says what is wrong with the text.
            pub fn read(self, text: &str) -> Result<u64, String> {
                match self {
                    $(Self::$variant => <$type>::read_amount(text.trim()),)*
                }
            }

            /// Formats an amount of this quota in human-readable form.
            pub fn show(self, amount: u64) -> String {
                match self {
                    $(Self::$variant => <$type>::show_amount(amount),)*
                }
            }
        }

        impl QuotasSection {
            pub fn amount(&self, quota: Quota) -> u64 {
                match quota {
                    $(Quota::$variant => self.$key.amount(),)*
                }
            }
        }
    };
}

quotas! {
    /// The number of mods per modder. A removed mod counts until its data is erased.
    Mods mods: u32 = 20,
    /// Stored versions of each mod. A publish removes the oldest ones that no match uses.
    Versions versions: u32 = 3,
    /// The size of one version. A script has about 3 MiB with its engine.
    ModuleSize module_size: Size = Size::mib(8),
    /// Publishes in an hour through one node, including refused ones.
    Publishes publishes: u32 = 120,
    /// The time per hour that one node spends compiling a modder's mods.
    CompileTime compile_time: Duration = Duration::from_secs(600),
    /// A modder's matches on one node.
    Matches matches: u32 = 20,
    /// The memory of one match, and of one call of a function.
    MatchMemory match_memory: Size = Size::mib(32),
    /// The CPU time after which one call is cut off. `start`, `save` and `load` get four times as much.
    CallCpu call_cpu: Duration = Duration::from_millis(50),
    /// CPU time in a second on one node. Beyond it, matches and functions wait.
    Cpu cpu: Duration = Duration::from_millis(200),
    /// Bytes in a second from one node, to players and as mail. Beyond it, matches wait.
    Traffic traffic: Size = Size::mib(1),
    /// Operations on the database in a second on one node; each 4 KiB count as one more. Beyond it, requests wait.
    Operations operations: u32 = 100,
    /// Bytes in the database: values, counters, scores, the keys of commits, and the records of matches.
    Stored stored: Size = Size::mib(64),
    /// A modder's pending jobs, signals and webhooks.
    Jobs jobs: u32 = 200,
    /// Bytes of recordings in the database, for a modder with the grant `recordings`. Beyond it, new matches are not recorded.
    Recordings recordings: Size = Size::mib(64),
    /// Lines of the log in a second on one node. Further ones are dropped.
    LogLines log_lines: u32 = 20,
}

/// A value type of quotas (a count, size or duration) that converts to and from a plain number.
trait Amount {
    fn amount(&self) -> u64;
    fn read_amount(text: &str) -> Result<u64, String>;
    fn show_amount(amount: u64) -> String;
}

impl Amount for u32 {
    fn amount(&self) -> u64 {
        (*self).into()
    }

    fn read_amount(text: &str) -> Result<u64, String> {
        let count = text
            .parse::<u32>()
            .map_err(|_| format!("`{text}` is not a whole number"))?;
        Ok(count.into())
    }

    fn show_amount(amount: u64) -> String {
        amount.to_string()
    }
}

impl Amount for Size {
    fn amount(&self) -> u64 {
        self.bytes()
    }

    fn read_amount(text: &str) -> Result<u64, String> {
        text.parse().map(Size::bytes)
    }

    fn show_amount(amount: u64) -> String {
        bytesize::ByteSize(amount).to_string().replace(".0 ", " ")
    }
}

impl Amount for Duration {
    fn amount(&self) -> u64 {
        self.as_micros().try_into().unwrap_or(u64::MAX)
    }

    fn read_amount(text: &str) -> Result<u64, String> {
        parse_duration(text).map(|time| time.amount())
    }

    fn show_amount(amount: u64) -> String {
        print_duration(Duration::from_millis(amount.div_ceil(1_000)))
    }
}

impl Quota {
    /// The largest amount of any quota. Sums and products of amounts then fit 64 bits.
    const AMOUNT_MAX: u64 = 1 << 44;

    /// Checks that an amount set by an operator is within this quota's allowed range.
    ///
    /// # Errors
    /// A message that states the allowed range.
    pub fn check(self, amount: u64) -> Result<u64, String> {
        let (least, most) = match self {
            // The newest version stays until the next one is stored.
            Self::Versions => (2, 100),
            Self::ModuleSize => (1, MODULE_BYTES_MAX),
            Self::MatchMemory => (1 << 20, 1 << 30),
            Self::CallCpu => (1_000, 1_000_000),
            Self::Mods => (0, 1_000),
            Self::Cpu | Self::Traffic | Self::Operations => (1, Self::AMOUNT_MAX),
            Self::Publishes | Self::CompileTime | Self::Matches => (0, Self::AMOUNT_MAX),
            Self::Stored | Self::Jobs | Self::Recordings | Self::LogLines => (0, Self::AMOUNT_MAX),
        };
        match amount {
            _ if amount < least => Err(format!("must be at least {}", self.show(least))),
            _ if amount > most => Err(format!("must be at most {}", self.show(most))),
            _ => Ok(amount),
        }
    }
}

impl fmt::Display for Quota {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Quota {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim().to_ascii_lowercase().replace('-', "_");
        let found = Self::ALL.iter().find(|quota| quota.as_str() == name);
        let names = || Vec::from_iter(Self::ALL.iter().map(|quota| quota.as_str())).join(", ");
        found
            .copied()
            .ok_or_else(|| format!("`{text}` is no quota; there are {}", names()))
    }
}

impl ModsSection {
    pub(super) fn check(&self, faults: &mut Faults) {
        for quota in Quota::ALL {
            if let Err(why) = quota.check(self.quotas.amount(*quota)) {
                faults.rule(&format!("mods.quotas.{quota}"), why);
            }
        }
        let amounts = [
            ("mods.cpu", self.cpu.map(|cpu| cpu.amount())),
            ("mods.traffic", self.traffic.map(Size::bytes)),
            ("mods.operations", Some(self.operations.into())),
            ("mods.compile_timeout", Some(self.compile_timeout.amount())),
            ("mods.compile_memory", Some(self.compile_memory.bytes())),
        ];
        for (key, _) in amounts.into_iter().filter(|(_, amount)| *amount == Some(0)) {
            faults.rule(key, "must be more than 0; `rookery mod suspend` stops mods");
        }
        if self
            .base
            .as_ref()
            .is_some_and(|base| base.is_empty() || base.contains(['.', '@']))
        {
            faults.rule("mods.base", "must be the name of a module of the game");
        }
    }
}
