//! Reads what this process may use and uses, from the kernel. On other systems than Linux nothing is known.

use std::io::Read;
use std::path::Path;

use rookery_platform::linux;

use super::Usage;

const LIMIT: &str = "/proc/sys/vm/max_map_count";

/// The memory of this process that the kernel cannot take back: what is resident and belongs to no file.
pub(crate) fn memory_used() -> Option<u64> {
    let statm = linux::read("/proc/self/statm").ok()?;
    let mut pages = statm.split(' ').skip(1).map(|pages| pages.parse::<u64>().ok());
    let (resident, shared) = (pages.next()??, pages.next()??);
    Some(resident.saturating_sub(shared) * linux::page_bytes() as u64)
}

/// The lowest limit of this process's cgroups, or the machine's memory.
pub(super) fn memory_max() -> Option<u64> {
    let meminfo = linux::read("/proc/meminfo").ok()?;
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let total = total.trim().strip_suffix(" kB")?.parse::<u64>().ok()? << 10;
    let groups = linux::read("/proc/self/cgroup").unwrap_or_default();
    Some(cgroup_limit(Path::new("/sys/fs/cgroup"), &groups).map_or(total, |limit| limit.min(total)))
}

/// `groups` is the text of `/proc/self/cgroup`. A group is bound by those above it. In a container its own one may be the root.
fn cgroup_limit(root: &Path, groups: &str) -> Option<u64> {
    let limit = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let (root, file) = match controllers {
            "" => (root.to_owned(), "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => (root.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let read = |group: &Path| {
            std::fs::read_to_string(root.join(group).join(file))
                .ok()?
                .trim()
                .parse::<u64>()
                .ok()
        };
        Path::new(group.trim_start_matches('/'))
            .ancestors()
            .filter_map(read)
            .min()
    };
    groups.lines().filter_map(limit).min()
}

/// The usage of this process; none if the kernel does not report it.
pub(super) fn usage() -> Option<Usage> {
    let mappings_max = linux::read(LIMIT).ok()?.trim().parse().ok()?;
    let status = linux::read("/proc/self/status").ok()?;
    let size = status.lines().find_map(|line| line.strip_prefix("VmSize:"))?;
    let address_kib: u64 = size.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(Usage {
        mappings: mappings()?,
        mappings_max,
        address_bytes: address_kib << 10,
    })
}

/// Counts the lines of the file: each is a mapping.
fn mappings() -> Option<u64> {
    let mut maps = linux::open("/proc/self/maps").ok()?;
    let (mut buffer, mut lines) = ([0; 64 << 10], 0);
    loop {
        match maps.read(&mut buffer).ok()? {
            0 => return Some(lines),
            len => lines += buffer[..len].iter().filter(|byte| **byte == b'\n').count() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_above_a_process_counts_in_both_versions_of_cgroups() {
        let root = tempfile::tempdir().unwrap();
        for (file, limit) in [
            ("pod/memory.max", "400\n"),
            ("pod/node/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "300\n"),
        ] {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, limit).unwrap();
        }
        let limit = |groups| cgroup_limit(root.path(), groups);
        assert_eq!(limit("0::/pod/node\n"), Some(400));
        assert_eq!(
            limit("5:cpu,cpuacct:/pod\n4:memory:/docker/not-mounted-here\n0::/\n"),
            Some(300)
        );
        assert_eq!((limit("0::/\n"), limit("")), (None, None));
    }
}
