//! Entry points for the fuzz targets in `tests/fuzz`; not part of the public interface. Each function takes bytes as an
//! author, an operator or another node might send them, and panics if the decoder breaks one of its guarantees. Each
//! `…_seeds` function returns valid inputs.

mod guest;
mod image;
mod journal;

pub use self::guest::{MODULE_LEN_MAX, guest_image, guest_image_seeds, module, module_seeds};
pub use self::image::{image, image_seeds};
pub use self::journal::{journal, journal_seeds};
