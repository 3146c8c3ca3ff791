//! A library for `LD_PRELOAD`, on 64-bit Linux. It records how to take back each change of the database's files, and which
//! changes a sync has covered. `src/power.rs` compiles it, and describes the journal that it writes.
//!
//! It does not see `mmap`, `O_TRUNC` or direct system calls, and it does not know that `O_SYNC` needs no sync.

#![cfg(target_os = "linux")]
#![expect(unsafe_code, reason = "these are functions of the C library")]

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::{c_char, c_int, c_void};
use std::fs::{self, File};
use std::io::{self, IoSlice, Seek, Write};
use std::mem::ManuallyDrop;
use std::os::fd::FromRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

const WRITE: u64 = 0;
const RESIZE: u64 = 1;
const SYNC: u64 = 2;

const RTLD_NEXT: *mut c_void = -1_isize as *mut c_void;
const F_GETFL: c_int = 3;
const O_APPEND: c_int = 0o2000;

unsafe extern "C" {
    fn dlsym(handle: *mut c_void, name: *const c_char) -> *mut c_void;
    fn fcntl(fd: c_int, command: c_int, ...) -> c_int;
}

/// How many changes have ended. They are the first ones in the journal.
static ENDED: AtomicU64 = AtomicU64::new(0);

/// What a call does to its file.
enum Call {
    /// Without an offset, it writes at the position of the descriptor.
    Write {
        offset: Option<u64>,
        count: u64,
    },
    Resize(u64),
    Sync,
}

struct Recorder {
    journal: File,
    /// By inode. The server's own descriptor may be write-only or have `O_DIRECT`. These are never closed: that would
    /// release SQLite's locks, and a new file could get the inode of a deleted one.
    readers: BTreeMap<u64, File>,
}

impl Recorder {
    fn lock() -> MutexGuard<'static, Self> {
        static RECORDER: LazyLock<Mutex<Recorder>> = LazyLock::new(|| {
            let path = std::env::var_os("POWER_JOURNAL").unwrap_or_default();
            let journal = or_abort("create the journal", File::create_new(path));
            Mutex::new(Recorder { journal, readers: BTreeMap::new() })
        });
        RECORDER.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&mut self, fd: c_int, inode: u64, call: &Call) -> io::Result<()> {
        let reader = match self.readers.entry(inode) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(File::open(format!("/proc/self/fd/{fd}"))?),
        };
        let length = reader.metadata()?.len();
        let (kind, start, end) = match *call {
            Call::Write { offset, count } => {
                let start = match offset {
                    // SAFETY: this command takes no argument.
                    _ if unsafe { fcntl(fd, F_GETFL) } & O_APPEND != 0 => length,
                    Some(offset) => offset,
                    None => borrow(fd).stream_position()?,
                };
                (WRITE, start, start + count)
            }
            Call::Resize(new) => (RESIZE, new.min(length), new.max(length)),
            Call::Sync => return Ok(()),
        };
        let mut old = vec![0; end.min(length).saturating_sub(start) as usize];
        reader.read_exact_at(&mut old, start)?;
        self.append([kind, inode, start, end, length], &old)
    }

    fn append(&mut self, head: [u64; 5], old: &[u8]) -> io::Result<()> {
        self.journal.write_all(&[head.map(u64::to_le_bytes).as_flattened(), old].concat())
    }
}

/// With a gap in the journal, the run would prove nothing.
fn or_abort<T>(what: &str, outcome: io::Result<T>) -> T {
    outcome.unwrap_or_else(|error| {
        // If this fails, there is no way to report it.
        let _ = writeln!(io::stderr(), "ERROR the recorder of writes cannot {what}: {error}");
        std::process::abort()
    })
}

fn borrow(fd: c_int) -> ManuallyDrop<File> {
    // SAFETY: the caller of the C function keeps the descriptor open, and this never closes it.
    ManuallyDrop::new(unsafe { File::from_raw_fd(fd) })
}

/// The inode, if this is one of the database's files.
fn watched(fd: c_int) -> Option<u64> {
    // Signal handlers write to sockets, so nothing before this check may allocate or lock.
    let metadata = (fd >= 0).then(|| borrow(fd).metadata())?.ok().filter(fs::Metadata::is_file)?;
    let database = std::env::var_os("POWER_DATABASE")?;
    let path = or_abort("name a file", fs::read_link(format!("/proc/self/fd/{fd}")));
    let suffix = path.as_os_str().as_bytes().strip_prefix(database.as_bytes())?;
    let has_data = suffix != b"-shm" && suffix != b"-lock" && !suffix.starts_with(b"-reserve");
    has_data.then(|| metadata.ino())
}

fn record<T: Default + PartialEq>(fd: c_int, call: &Call, real: impl FnOnce() -> T) -> T {
    // This comes first: a sync may not cover a write that ends while the sync waits for the lock.
    let covered = ENDED.load(Ordering::SeqCst);
    let Some(inode) = watched(fd) else { return real() };
    let mut recorder = Recorder::lock();
    or_abort("record a change", recorder.note(fd, inode, call));
    if !matches!(call, Call::Sync) {
        // Under the lock, so that changes happen in the order of the journal.
        let outcome = real();
        ENDED.fetch_add(1, Ordering::SeqCst);
        return outcome;
    }
    drop(recorder);
    let outcome = real();
    if outcome == T::default() {
        or_abort("record a sync", Recorder::lock().append([SYNC, inode, covered, 0, 0], &[]));
    }
    outcome
}

fn write_at(offset: i64, count: u64) -> Call {
    Call::Write { offset: Some(offset.cast_unsigned()), count }
}

/// # Safety
///
/// `slices` points to `count` slices.
unsafe fn total(slices: *const IoSlice<'_>, count: c_int) -> u64 {
    // SAFETY: the caller promises it, and `IoSlice` has the layout of `iovec`.
    (0..count as isize).map(|index| unsafe { &*slices.offset(index) }.len() as u64).sum()
}

/// Defines functions of the C library. Each records what it does, and calls the original.
macro_rules! replace {
    ($([$name:ident $($alias:ident)?]($fd:ident $(, $arg:ident: $type:ty)*) -> $out:ty = $call:expr;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($fd: c_int $(, $arg: $type)*) -> $out {
            type Real = unsafe extern "C" fn(c_int $(, $type)*) -> $out;
            static REAL: LazyLock<Real> = LazyLock::new(|| {
                let name = concat!(stringify!($name), "\0").as_ptr().cast();
                // SAFETY: the C library has a function with this name and this type.
                unsafe { std::mem::transmute::<*mut c_void, Real>(dlsym(RTLD_NEXT, name)) }
            });
            // SAFETY: the original has the same contract as this function.
            record($fd, &$call, || unsafe { REAL($fd $(, $arg)*) })
        }
        replace!(@alias [$($alias)?]($fd $(, $arg: $type)*) -> $out = $call);
    )*};
    (@alias [] $($rest:tt)*) => {};
    (@alias $($rest:tt)*) => { replace!($($rest)*;); };
}

replace! {
    [write](fd, bytes: *const c_void, count: usize) -> isize =
        Call::Write { offset: None, count: count as u64 };
    [pwrite pwrite64](fd, bytes: *const c_void, count: usize, offset: i64) -> isize =
        write_at(offset, count as u64);
    // SAFETY: in both, the caller passes `count` slices.
    [writev](fd, slices: *const IoSlice<'_>, count: c_int) -> isize =
        Call::Write { offset: None, count: unsafe { total(slices, count) } };
    [pwritev pwritev64](fd, slices: *const IoSlice<'_>, count: c_int, offset: i64) -> isize =
        write_at(offset, unsafe { total(slices, count) });
    [fallocate fallocate64](fd, mode: c_int, offset: i64, count: i64) -> c_int =
        write_at(offset, count.cast_unsigned());
    [posix_fallocate posix_fallocate64](fd, offset: i64, count: i64) -> c_int =
        write_at(offset, count.cast_unsigned());
    [ftruncate ftruncate64](fd, length: i64) -> c_int = Call::Resize(length.cast_unsigned());
    [fsync](fd) -> c_int = Call::Sync;
    [fdatasync](fd) -> c_int = Call::Sync;
}
