//! Tunes SQLite's library while the program runs.
//!
//! Flags for the C compiler could do the same. But they come from the environment of a build, which `cargo install --git` and a
//! program that embeds the server do not take from this repository.

#![expect(unsafe_code, reason = "rusqlite has no safe form of these calls")]

use std::ffi::c_int;
use std::sync::Once;

use rusqlite::ffi;

#[cfg(target_os = "linux")]
pub(super) use self::wal::sync_only_data;

/// Turns off the counters of SQLite's memory, for the whole process. Nothing reads them, and with them all threads take one lock
/// for each allocation. SQLite refuses this if the program has already opened a database of its own, and that does no harm.
pub(super) fn configure() {
    static DONE: Once = Once::new();
    const OFF: c_int = 0;
    DONE.call_once(|| {
        // SAFETY: this option takes one `int`. The store's other threads wait here before they open a connection. A program
        // with databases of its own must not open its first one at this moment (docs/guides/embedding.md).
        unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MEMSTATUS, OFF) };
    });
}

/// On other systems, SQLite's own sync is the right one.
#[cfg(not(target_os = "linux"))]
pub(super) fn sync_only_data(_: &rusqlite::Connection) {}

#[cfg(target_os = "linux")]
pub(super) mod wal {
    use std::cell::Cell;
    use std::ffi::{CStr, OsStr, c_int};
    use std::fs::File;
    use std::os::unix::ffi::OsStrExt;
    use std::ptr;

    use rusqlite::Connection;
    use rusqlite::ffi::{self, sqlite3_file, sqlite3_io_methods};

    /// The methods of one open WAL file. SQLite has a pointer to the first field.
    #[repr(C)]
    struct Shim {
        methods: sqlite3_io_methods,
        original: &'static sqlite3_io_methods,
        /// A second descriptor, because SQLite does not tell its own. Closing it releases no lock: the WAL has none.
        file: File,
        /// SQLite's first sync also covers the folder.
        has_synced: Cell<bool>,
    }

    /// Lets the commits of `conn` call `fdatasync` in place of `fsync`, which also writes the file's times, so that the file
    /// system must commit its journal. Call it once, after the first read. If anything is amiss, it keeps `fsync`.
    pub(in crate::sqlite) fn sync_only_data(conn: &Connection) {
        // SAFETY: the connection is open, and only this thread uses it. The methods of SQLite's files are static.
        unsafe {
            let Some(wal) = open_wal(conn).as_mut() else { return };
            let Some(original) = wal.pMethods.as_ref() else { return };
            let database = ffi::sqlite3_db_filename(conn.handle(), c"main".as_ptr());
            let path = CStr::from_ptr(ffi::sqlite3_filename_wal(database));
            let Ok(file) = File::open(OsStr::from_bytes(path.to_bytes())) else { return };
            let methods =
                sqlite3_io_methods { xSync: Some(sync), xClose: Some(close), ..*original };
            let shim = Box::new(Shim { methods, original, file, has_synced: Cell::new(false) });
            wal.pMethods = Box::into_raw(shim).cast();
        }
    }

    /// The WAL file of a connection, or null.
    fn open_wal(conn: &Connection) -> *mut sqlite3_file {
        let mut wal: *mut sqlite3_file = ptr::null_mut();
        let operation = ffi::SQLITE_FCNTL_JOURNAL_POINTER;
        // SAFETY: the connection is open, and this operation writes one pointer.
        unsafe {
            let answer = (&raw mut wal).cast();
            ffi::sqlite3_file_control(conn.handle(), c"main".as_ptr(), operation, answer);
        }
        wal
    }

    unsafe extern "C" fn sync(wal: *mut sqlite3_file, flags: c_int) -> c_int {
        // SAFETY: only a shim has this method, and it lives until `close`.
        let shim = unsafe { &*(*wal).pMethods.cast::<Shim>() };
        if shim.has_synced.get() {
            return shim.file.sync_data().map_or(ffi::SQLITE_IOERR_FSYNC, |()| ffi::SQLITE_OK);
        }
        let Some(original) = shim.original.xSync else { return ffi::SQLITE_IOERR_FSYNC };
        // SAFETY: this is the call that SQLite would have made.
        let code = unsafe { original(wal, flags) };
        shim.has_synced.set(code == ffi::SQLITE_OK);
        code
    }

    unsafe extern "C" fn close(wal: *mut sqlite3_file) -> c_int {
        // SAFETY: the shim came from a box, and SQLite closes a file once. Then the file is as it was without the shim.
        unsafe {
            let shim = Box::from_raw((*wal).pMethods.cast::<Shim>().cast_mut());
            (*wal).pMethods = shim.original;
            shim.original.xClose.map_or(ffi::SQLITE_OK, |original| original(wal))
        }
    }

    /// Whether the next commit of a connection with an open WAL calls `fdatasync`.
    #[cfg(test)]
    pub(in crate::sqlite) fn syncs_only_data(conn: &Connection) -> bool {
        let ours: unsafe extern "C" fn(*mut sqlite3_file, c_int) -> c_int = sync;
        // SAFETY: the WAL is open, and only a shim has our method.
        unsafe {
            let methods = (*open_wal(conn)).pMethods;
            (*methods).xSync.is_some_and(|found| ptr::fn_addr_eq(found, ours))
                && (*methods.cast::<Shim>()).has_synced.get()
        }
    }
}
