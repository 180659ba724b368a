//! A line between two network namespaces that delays and drops IP packets, so that the kernel's TCP meets real loss. It is made of two TUN
//! devices, because not every kernel has netem.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rustix::fs::OFlags;
use rustix::ioctl::{Opcode, Updater, ioctl, opcode};

/// The line looks for packets so often. It never waits for one, so no sender pays for waking it.
const POLL_EVERY: Duration = Duration::from_micros(250);

#[derive(Default)]
pub(crate) struct Line {
    /// The bits of the share of packets that is lost, in each direction.
    loss: AtomicU64,
    bytes: AtomicU64,
    packets: AtomicU64,
}

impl Line {
    /// Connects this namespace, as 10.77.0.2, with the named one, as 10.77.0.1. The line lasts as long as the process.
    pub(crate) fn lay(namespace: &str, delay: Duration) -> anyhow::Result<Arc<Self>> {
        let ends = [device("near")?, device("far")?];
        for arguments in [
            format!("link set far netns {namespace}"),
            format!("-n {namespace} address add 10.77.0.1/24 dev far"),
            format!("-n {namespace} link set far txqueuelen 10000 up"),
            "address add 10.77.0.2/24 dev near".into(),
            "link set near txqueuelen 10000 up".into(),
        ] {
            ensure!(
                Command::new("ip").args(arguments.split(' ')).status()?.success(),
                "ip {arguments}"
            );
        }
        let line = Arc::new(Self::default());
        let carrying = Arc::clone(&line);
        std::thread::spawn(move || carrying.carry(&ends, delay));
        Ok(line)
    }

    pub(crate) fn set_loss(&self, share: f64) {
        self.loss.store(share.to_bits(), Relaxed);
    }

    /// Of both directions, with the headers of IP.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    pub(crate) fn packets(&self) -> u64 {
        self.packets.load(Relaxed)
    }

    fn carry(&self, ends: &[File; 2], delay: Duration) {
        let (mut under_way, mut buffer) = (VecDeque::new(), [0; 2_048]);
        loop {
            let now = Instant::now();
            for (mut from, to) in [(&ends[0], &ends[1]), (&ends[1], &ends[0])] {
                while let Ok(len) = from.read(&mut buffer) {
                    self.bytes.fetch_add(len as u64, Relaxed);
                    self.packets.fetch_add(1, Relaxed);
                    if !rand::random_bool(f64::from_bits(self.loss.load(Relaxed))) {
                        under_way.push_back((now + delay, to, buffer[..len].to_vec()));
                    }
                }
            }
            while let Some((_, mut to, packet)) = under_way.pop_front_if(|(due, ..)| *due <= now) {
                let _ = to.write(&packet);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }
}

/// Makes a TUN device whose packets have no header of its own.
fn device(name: &str) -> anyhow::Result<File> {
    const TUNSETIFF: Opcode = opcode::write::<i32>(b'T', 202);
    const TUN_WITHOUT_HEADER: u16 = 0x1001;
    let mut options = File::options();
    options
        .read(true)
        .write(true)
        .custom_flags(OFlags::NONBLOCK.bits() as i32);
    let file = options.open("/dev/net/tun").context("/dev/net/tun")?;
    let mut request = [0_u8; 40];
    request[..name.len()].copy_from_slice(name.as_bytes());
    request[16..18].copy_from_slice(&TUN_WITHOUT_HEADER.to_ne_bytes());
    #[expect(unsafe_code, reason = "no crate that we have makes a TUN device")]
    // SAFETY: the call reads and writes an `ifreq`, which has 40 bytes: a name of 16, and then the flags.
    unsafe { ioctl(&file, Updater::<TUNSETIFF, _>::new(&mut request)) }.context("TUNSETIFF")?;
    Ok(file)
}
