//! The library `rookery` names its items one by one, so that a new `pub` item of a layer does not become a promise.

use syn::{Item, UseTree};

/// The modules and the items of 0.2.0, as rustdoc listed them. A re-export of a whole crate or module either adds an item or replaces a
/// module.
const RELEASED: Count = Count {
    modules: 176,
    items: 940,
};

#[derive(Debug, Default, PartialEq)]
struct Count {
    modules: usize,
    items: usize,
}

impl Count {
    fn add(&mut self, item: &Item) {
        match item {
            Item::Use(item) => self.items += names(&item.tree),
            Item::Mod(module) => {
                self.modules += 1;
                let (_, items) = module.content.as_ref().expect("the list is one file");
                items.iter().for_each(|item| self.add(item));
            }
            _ => panic!("the library has only modules and re-exports"),
        }
    }
}

fn names(tree: &UseTree) -> usize {
    match tree {
        UseTree::Path(step) => names(&step.tree),
        UseTree::Group(group) => group.items.iter().map(names).sum(),
        UseTree::Name(_) | UseTree::Rename(_) => 1,
        UseTree::Glob(_) => panic!("a glob re-exports whatever a layer adds"),
    }
}

#[test]
fn the_library_lists_its_released_items_and_no_whole_crate_or_module() {
    let text = std::fs::read_to_string(crate::path("node/src/lib.rs")).unwrap();
    let mut count = Count::default();
    for item in syn::parse_file(&text).unwrap().items {
        count.add(&item);
    }
    assert_eq!(count, RELEASED, "node/src/lib.rs neither grows nor shrinks");
}
