//! Checks and sets the owners and access control lists of files on Windows. A folder at the top of a drive lets every user change its
//! contents, and its subfolders inherit that. So what is created here has its own list, which inherits nothing.

use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::os::windows::fs::OpenOptionsExt;
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::path::Path;
use std::ptr::null_mut;

use windows_sys::Win32::Foundation::{GENERIC_ALL, GENERIC_READ, GENERIC_WRITE, INVALID_HANDLE_VALUE, LocalFree};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidW, ConvertStringSecurityDescriptorToSecurityDescriptorW, GetSecurityInfo, SDDL_REVISION_1,
    SE_FILE_OBJECT,
};
use windows_sys::Win32::Security::{
    ACCESS_ALLOWED_ACE, ACE_HEADER, DACL_SECURITY_INFORMATION, GetAce, GetTokenInformation, INHERIT_ONLY_ACE,
    OWNER_SECURITY_INFORMATION, PSID, SECURITY_ATTRIBUTES, SetFileSecurityW, TOKEN_QUERY, TOKEN_USER, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateDirectoryW, CreateFileW, DELETE, FILE_APPEND_DATA, FILE_ATTRIBUTE_NORMAL, FILE_DELETE_CHILD,
    FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT, FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE,
    FILE_WRITE_ATTRIBUTES, FILE_WRITE_DATA, WRITE_DAC, WRITE_OWNER,
};
use windows_sys::Win32::System::SystemServices::ACCESS_ALLOWED_ACE_TYPE;
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use super::{succeeded, wide};

/// The SIDs that are trusted like this process's user: the system, the administrators, and the file's owner. The last occurs in the access
/// lists of folders that Python creates.
const AS_GOOD_AS_OURS: [&str; 3] = ["S-1-5-18", "S-1-5-32-544", "S-1-3-4"];
const EVERYONE: &str = "S-1-1-0";

/// The rights by which a file's content can change. In a directory the first two add entries.
const WRITING: u32 = FILE_WRITE_DATA
    | FILE_APPEND_DATA
    | FILE_DELETE_CHILD
    | DELETE
    | WRITE_DAC
    | WRITE_OWNER
    | GENERIC_WRITE
    | GENERIC_ALL;

pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    let (path, descriptor) = (wide_path(path)?, only_for(&own_user()?)?);
    let (attributes, shared) = (
        attributes(&descriptor),
        FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE,
    );
    // SAFETY: the path ends in a zero, and the descriptor outlives the call. A valid handle is new, and owned by nothing else.
    unsafe {
        let (how, kind) = (CREATE_NEW, FILE_ATTRIBUTE_NORMAL);
        match CreateFileW(
            path.as_ptr(),
            GENERIC_WRITE,
            shared,
            &raw const attributes,
            how,
            kind,
            null_mut(),
        ) {
            INVALID_HANDLE_VALUE => Err(io::Error::last_os_error()),
            handle => Ok(File::from_raw_handle(handle)),
        }
    }
}

pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    let (path, descriptor) = (wide_path(path)?, only_for(&own_user()?)?);
    // SAFETY: the path ends in a zero, and the descriptor outlives the call.
    succeeded(unsafe { CreateDirectoryW(path.as_ptr(), &attributes(&descriptor)) })
}

pub(crate) fn make_private(path: &Path) -> io::Result<()> {
    path.metadata().map(drop)
}

pub(crate) fn create_only_private_files() {}

/// Opens a directory so that it cannot be renamed or removed while it is open. Its path therefore keeps referring to it.
pub(crate) fn open_directory(path: &Path) -> io::Result<File> {
    File::options()
        .read(true)
        .share_mode(FILE_SHARE_READ | FILE_SHARE_WRITE)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path)
}

pub(crate) fn open_within(_: &File, directory: &Path, name: &str) -> io::Result<File> {
    let open = |rights| {
        File::options()
            .access_mode(rights)
            .custom_flags(FILE_FLAG_OPEN_REPARSE_POINT)
            .open(directory.join(name))
    };
    // With the second right its times can be set, as on Unix.
    let file = open(GENERIC_READ | FILE_WRITE_ATTRIBUTES).or_else(|_| open(GENERIC_READ))?;
    match file.metadata()?.is_symlink() {
        true => Err(io::Error::other("the file is a link")),
        false => Ok(file),
    }
}

pub(crate) fn close_to_others(directory: &File, path: &Path) -> io::Result<bool> {
    let (own, Access { owner, writers }) = (own_user()?, Access::of(directory)?);
    if !is_ours(&owner, &own) || writers.iter().all(|writer| is_ours(writer, &own)) {
        return Ok(false);
    }
    set_list(path, &only_for(&own)?).map(|()| true)
}

pub(crate) fn why_untrusted(opened: &File, what: &str) -> io::Result<Option<String>> {
    let (own, Access { owner, writers }) = (own_user()?, Access::of(opened)?);
    if !is_ours(&owner, &own) {
        return Ok(Some(format!(
            "{what} belongs to user {owner}, and this process runs as {own}"
        )));
    }
    let stranger = writers.iter().find(|writer| !is_ours(writer, &own));
    Ok(stranger.map(|stranger| format!("other users may write to {what} ({stranger})")))
}

fn is_ours(user: &str, own: &str) -> bool {
    user == own || AS_GOOD_AS_OURS.contains(&user)
}

/// The owner of a file and the users and groups who may write to it, as SID strings.
struct Access {
    owner: String,
    writers: Vec<String>,
}

impl Access {
    fn of(file: &File) -> io::Result<Self> {
        let (mut owner, mut list, mut descriptor) = (null_mut(), null_mut(), Local(null_mut()));
        let (handle, asked) = (
            file.as_raw_handle(),
            OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION,
        );
        // SAFETY: the owner, the list and its entries point into the descriptor, which lives to the end of this function. An entry is
        // read as more than a header only when that has named its type.
        unsafe {
            let (no_group, no_audit, whole) = (null_mut(), null_mut(), &raw mut descriptor.0);
            match GetSecurityInfo(
                handle,
                SE_FILE_OBJECT,
                asked,
                &raw mut owner,
                no_group,
                &raw mut list,
                no_audit,
                whole,
            ) {
                0 => {}
                error => return Err(io::Error::from_raw_os_error(error.cast_signed())),
            }
            // A file system without owners and lists, such as FAT, keeps nobody out.
            if owner.is_null() || list.is_null() {
                let (owner, writers) = (EVERYONE.into(), vec![EVERYONE.into()]);
                return Ok(Self { owner, writers });
            }
            let mut writers = Vec::new();
            for index in 0..(*list).AceCount {
                let mut entry = null_mut();
                succeeded(GetAce(list, index.into(), &raw mut entry))?;
                let ACE_HEADER { AceType, AceFlags, .. } = *entry.cast::<ACE_HEADER>();
                let allows =
                    u32::from(AceType) == ACCESS_ALLOWED_ACE_TYPE && u32::from(AceFlags) & INHERIT_ONLY_ACE == 0;
                let entry = entry.cast::<ACCESS_ALLOWED_ACE>();
                if allows && (*entry).Mask & WRITING != 0 {
                    writers.push(as_text((&raw mut (*entry).SidStart).cast())?);
                }
            }
            let owner = as_text(owner)?;
            Ok(Self { owner, writers })
        }
    }
}

/// Memory that a Windows call has allocated for its caller. It is freed with `LocalFree` when dropped.
struct Local(*mut c_void);

impl Drop for Local {
    fn drop(&mut self) {
        // SAFETY: it is null, or came from a call whose result is to be freed so.
        unsafe { LocalFree(self.0) };
    }
}

/// Converts a security identifier (SID) to its string form.
///
/// # Safety
/// `user` must point to a valid SID.
unsafe fn as_text(user: PSID) -> io::Result<String> {
    let mut text = null_mut();
    // SAFETY: on success the text ends in a zero, and is ours to free.
    unsafe {
        succeeded(ConvertSidToStringSidW(user, &raw mut text))?;
        let _text = Local(text.cast());
        let len = (0..).take_while(|at| *text.add(*at) != 0).count();
        Ok(String::from_utf16_lossy(std::slice::from_raw_parts(text, len)))
    }
}

fn own_user() -> io::Result<String> {
    // A pointer and attributes, and behind them an identifier of at most 68 bytes.
    let (mut token, mut user, mut len) = (null_mut(), [0_usize; 32], 0);
    // SAFETY: the token is new and owned here. The buffer is as long as said, and aligned for the `TOKEN_USER` at its start.
    unsafe {
        succeeded(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &raw mut token))?;
        let _token = OwnedHandle::from_raw_handle(token);
        let (room, buffer) = (size_of_val(&user) as u32, user.as_mut_ptr());
        succeeded(GetTokenInformation(token, TokenUser, buffer.cast(), room, &raw mut len))?;
        as_text((*buffer.cast::<TOKEN_USER>()).User.Sid)
    }
}

/// Builds a security descriptor that gives all rights to this user, the system and administrators. A directory's contents inherit it.
fn only_for(user: &str) -> io::Result<Local> {
    let text = wide(format!("D:P(A;OICI;FA;;;{user})(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)"));
    let mut descriptor = Local(null_mut());
    // SAFETY: the text ends in a zero, and the size need not be asked for.
    succeeded(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorW(
            text.as_ptr(),
            SDDL_REVISION_1,
            &raw mut descriptor.0,
            null_mut(),
        )
    })?;
    Ok(descriptor)
}

fn attributes(descriptor: &Local) -> SECURITY_ATTRIBUTES {
    SECURITY_ATTRIBUTES {
        nLength: size_of::<SECURITY_ATTRIBUTES>() as u32,
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    }
}

fn set_list(path: &Path, descriptor: &Local) -> io::Result<()> {
    // SAFETY: the path ends in a zero, and the descriptor outlives the call.
    succeeded(unsafe { SetFileSecurityW(wide_path(path)?.as_ptr(), DACL_SECURITY_INFORMATION, descriptor.0) })
}

/// Encodes a path as UTF-16 with the `\\?\` prefix, without which it may have only 260 characters. Its parent directory must exist.
fn wide_path(path: &Path) -> io::Result<Vec<u16>> {
    let path = std::path::absolute(path)?;
    Ok(match (path.parent(), path.file_name()) {
        (Some(directory), Some(name)) => wide(directory.canonicalize()?.join(name)),
        _ => wide(path),
    })
}

#[cfg(test)]
pub(crate) fn open_to_all(path: &Path) {
    set_list(path, &only_for(EVERYONE).unwrap()).unwrap();
}
