//! Measures what this machine takes for a server's most common operations: system calls, wake-ups and page faults. These differ severalfold
//! between machines with the same processor, and all benchmark figures vary with them, so `scripts/bench` prints them with its tables.
//!
//! Prints a line of JSON with the whole process's CPU time in microseconds, as the median of several short runs. The caller chooses the
//! core (`taskset`). One figure needs a second core, and is missing if there is none.

use std::hint::black_box;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use rustix::time::{ClockId, clock_gettime};

/// How many short runs each measurement makes. Their median is reported.
const RUNS: usize = 5;

const PAGE_BYTES: usize = 4096;

fn main() -> anyhow::Result<()> {
    let here = sched_getaffinity(None)?;
    let (mut near, mut far) = socket_pair()?;
    let mut figures = vec![
        (
            "syscall_us",
            per_time(20_000, || {
                black_box(rustix::process::getppid());
            }),
        ),
        // A message of the bench: written, carried over loopback, and read again.
        ("loopback_us", {
            let mut bytes = [0; 64];
            per_time(5_000, || {
                near.write_all(&bytes).expect("the other end is ours");
                far.read_exact(&mut bytes).expect("it was written");
            })
        }),
        ("page_fault_us", page_fault()),
        // A thread that sleeps until a time, on a core that has nothing else to do.
        ("sleep_us", per_time(500, || thread::sleep(Duration::from_micros(200)))),
        ("wakeup_us", hand_over(here)?),
    ];
    if let Some(other) = other_core(&here) {
        figures.push(("wakeup_other_core_us", hand_over(other)?));
    }
    let fields: Vec<String> = figures.iter().map(|(name, us)| format!("\"{name}\":{us:.2}")).collect();
    println!("{{{}}}", fields.join(","));
    Ok(())
}

/// User and system time of all threads of this process.
fn cpu_us() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}

/// The processor time of one `step`.
fn per_time(times: usize, mut step: impl FnMut()) -> f64 {
    middle(|| {
        let before = cpu_us();
        (0..times).for_each(|_| step());
        (cpu_us() - before) / times as f64
    })
}

fn middle(mut run: impl FnMut() -> f64) -> f64 {
    let mut results: Vec<f64> = (0..RUNS).map(|_| run()).collect();
    results.sort_by(f64::total_cmp);
    results[RUNS / 2]
}

fn socket_pair() -> anyhow::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    let (far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    Ok((near, far))
}

/// Measures the CPU time of a page fault: the first touch of a page. Each 1 MiB allocation is touched immediately, so that no huge page
/// fits.
fn page_fault() -> f64 {
    const PIECES: usize = 16;
    const PIECE_BYTES: usize = 1 << 20;
    middle(|| {
        let before = cpu_us();
        let pieces: Vec<Vec<u8>> = (0..PIECES)
            .map(|_| {
                let mut piece = vec![0; PIECE_BYTES];
                piece.iter_mut().step_by(PAGE_BYTES).for_each(|byte| *byte = 1);
                black_box(piece)
            })
            .collect();
        let took = cpu_us() - before;
        drop(pieces);
        took / (PIECES * PIECE_BYTES / PAGE_BYTES) as f64
    })
}

/// Measures the CPU time of one sleep and wake-up, with two threads that wake each other in turn. The second runs on `core`.
fn hand_over(core: CpuSet) -> anyhow::Result<f64> {
    const TIMES: usize = 5_000;
    let turn = Arc::new(AtomicBool::new(false));
    let over = Arc::new(AtomicBool::new(false));
    let first = thread::current();
    let second = thread::spawn({
        let (turn, over) = (Arc::clone(&turn), Arc::clone(&over));
        move || -> rustix::io::Result<()> {
            let placed = sched_setaffinity(None, &core);
            while !over.load(Ordering::Acquire) {
                if turn.swap(false, Ordering::AcqRel) {
                    first.unpark();
                }
                thread::park();
            }
            placed
        }
    });
    let took = per_time(TIMES, || {
        turn.store(true, Ordering::Release);
        second.thread().unpark();
        while turn.load(Ordering::Acquire) {
            thread::park();
        }
    });
    over.store(true, Ordering::Release);
    second.thread().unpark();
    second
        .join()
        .map_err(|_| anyhow::anyhow!("the second thread has panicked"))??;
    Ok(took / 2.0)
}

/// Returns a core outside this process's CPU affinity. `None` unless the process has been pinned.
fn other_core(here: &CpuSet) -> Option<CpuSet> {
    let other = (0..CpuSet::MAX_CPU).find(|core| !here.is_set(*core))?;
    if !Path::new(&format!("/sys/devices/system/cpu/cpu{other}")).exists() {
        return None;
    }
    let mut set = CpuSet::new();
    set.set(other);
    Some(set)
}
