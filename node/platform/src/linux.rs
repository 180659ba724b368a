//! Information and features that only Linux offers. On other systems these functions report nothing and do nothing.

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod name_services;

use std::fs::File;
use std::io;
use std::path::Path;

/// Opens a file under `/proc`. It fails on other systems than Linux, since Windows would look for the path on the current drive.
pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
    match cfg!(target_os = "linux") {
        true => File::open(path),
        false => Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux reports this")),
    }
}

/// Reads a file of `/proc`.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    io::read_to_string(open(path)?)
}

/// The size of a memory page, the unit in which files under `/proc` count.
pub fn page_bytes() -> usize {
    #[cfg(target_os = "linux")]
    return rustix::param::page_size();
    #[cfg(not(target_os = "linux"))]
    4_096
}

/// `/proc/self/pagemap`.
pub struct Pagemap(File);

impl Pagemap {
    /// Opens `/proc/self/pagemap`. `None` if that fails, or without the [fast paths](crate::has_fast_paths).
    pub fn open() -> Option<Self> {
        let file = crate::has_fast_paths().then(|| open("/proc/self/pagemap"))?;
        file.ok().map(Self)
    }

    pub fn read_at(&self, entries: &mut [u8], offset: u64) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        return std::os::unix::fs::FileExt::read_exact_at(&self.0, entries, offset);
        #[cfg(not(target_os = "linux"))]
        {
            let _ = (&self.0, entries, offset);
            Err(io::ErrorKind::Unsupported.into())
        }
    }
}

/// Returns a predicate that tells, for a processor's number, whether this thread may run on it.
pub fn allowed_processors() -> impl Fn(usize) -> bool {
    #[cfg(target_os = "linux")]
    {
        let allowed = rustix::thread::sched_getaffinity(None).ok();
        move |number| allowed.as_ref().is_none_or(|set| set.is_set(number))
    }
    #[cfg(not(target_os = "linux"))]
    |_| true
}

/// Turns transparent huge pages off for this process, if the kernel lets it.
pub fn do_without_huge_pages() {
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

/// Makes glibc look names up in files, and hosts by DNS too. A static binary must call it before a second thread starts.
pub fn use_built_in_name_services() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    name_services::use_built_in_only();
}
