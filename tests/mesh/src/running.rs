//! Sends signals to a process that a test started, and waits for its exit. Dropping the handle kills the process.

use std::process::{Child, ExitStatus};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

/// A child process. It is signalled only by its process id, and only while that id cannot have been reused.
#[derive(Debug)]
pub struct Running {
    child: Child,
    exited: Option<ExitStatus>,
}

impl Running {
    pub fn new(child: Child) -> Self {
        Self { child, exited: None }
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The process's status, if it has ended.
    pub fn try_exited(&mut self) -> Option<ExitStatus> {
        if self.exited.is_none() {
            self.exited = self.child.try_wait().expect("our own child can be waited for");
        }
        self.exited
    }

    /// `kill -9`: the process is gone when this returns.
    pub fn kill(&mut self) {
        if self.try_exited().is_none() {
            self.child.kill().expect("our own child can be killed");
            self.exited = Some(self.child.wait().expect("our own child can be waited for"));
        }
    }

    /// SIGSTOP: the process keeps its sockets, and does nothing once this returns.
    pub fn stop(&mut self) {
        self.signal(Signal::STOP);
        if self.exited.is_none() {
            // Its other threads go on until the one that got the signal has had a processor.
            let until = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(Pid::from_child(&self.child)), until).expect("our own child can be waited for");
        }
    }

    /// SIGCONT, after [`Running::stop`].
    pub fn cont(&mut self) {
        self.signal(Signal::CONT);
    }

    /// SIGTERM: an orderly end.
    pub fn terminate(&mut self) {
        self.signal(Signal::TERM);
    }

    fn signal(&mut self, signal: Signal) {
        // Not waited for yet, so the id is still its own.
        if self.try_exited().is_none() {
            let pid = Pid::from_child(&self.child);
            kill_process(pid, signal).expect("our own child can be signalled");
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
    }
}
