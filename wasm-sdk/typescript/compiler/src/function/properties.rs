//! Translates reads and writes of properties and elements. Each site first tries its inline cache or the fast path for plain arrays, and
//! then calls a helper of `wasm-sdk/typescript/engine/caches.h`.

use wasm_encoder::ValType::{I32, I64};

use crate::body::Body;
use crate::code::{Build, Code, Expr, Register, call};
use crate::description::Atom;
use crate::helpers::Helper;
use crate::layout::{Cache, SHAPE_COUNT, SHAPE_ID, class, object, tag};
use crate::translator::{Operand, Origin, Translator};
use crate::values::Value;

fn has_other_shape(object: &Expr, cache: u32) -> Expr {
    object
        .clone()
        .load32(object::SHAPE)
        .load32(SHAPE_ID)
        .differs(0.load32(cache))
}

fn misses_of_write(object: &Expr, cache: u32) -> Vec<Expr> {
    let is_resting = object.clone().load16(object::FLAGS).both(object::IS_RESTING);
    vec![has_other_shape(object, cache), is_resting]
}

fn cached_place(object: &Expr, cache: u32) -> Expr {
    object.clone().load32(object::PROPERTIES).plus(0.load32(cache + 4))
}

fn is_no_array(object: &Expr) -> Expr {
    object.clone().load16(object::CLASS).differs(class::ARRAY)
}

/// Returns an expression that is true if `key` is out of the array's bounds. The same comparison also rejects a key that is negative or not
/// an integer. An array with holes has a count of 0.
fn is_outside(array: &Expr, key: &Expr) -> Expr {
    let count = array.clone().load32(object::COUNT).then(Code::I64ExtendI32U);
    key.clone().with(Code::I64GeU, count)
}

fn element_place(array: &Expr, key: &Expr) -> Expr {
    let offset = key.clone().payload().with(Code::I32Shl, 3);
    array.clone().load32(object::ELEMENTS).plus(offset)
}

fn ask_for(body: &mut Body, place: Register, helper: Expr) {
    body.set(place, helper);
    body.guard(place.zero());
}

impl Translator<'_> {
    /// Emits a lookup that gives `hit`, or `helper`'s result if any of `misses` is true. The helper may fall back to the interpreter.
    pub(super) fn look_up(&mut self, misses: Vec<Expr>, hit: Expr, helper: Expr) -> Value {
        let value = self.body.register(I64);
        self.body.unless(
            misses,
            |body| body.set(value, hit),
            |body| {
                body.set(value, helper);
                body.guard(value.tag().equals(tag::EXCEPTION));
            },
        );
        Value::Boxed(value)
    }

    /// Boxes the receiver of a property access. Also returns the miss condition that it is a primitive, unless it is known to be an object.
    fn receiver(&mut self, value: Value) -> (Expr, Vec<Expr>) {
        let boxed = self.boxed(value);
        let is_primitive = (!self.values.is_object(value)).then(|| boxed.clone().tag().differs(tag::OBJECT));
        (boxed, is_primitive.into_iter().collect())
    }

    pub(super) fn check_object(&mut self, below: usize) -> Option<()> {
        let value = self.peek(below).value;
        self.values.object(&mut self.body, value).map(drop)
    }

    pub(super) fn check_key(&mut self) {
        let key = self.peek(0).value;
        let key = self.boxed(key);
        let is_name = key.clone().tag_within(tag::SYMBOL, tag::STRING);
        self.body.guard(key.tag().zero().either(is_name).zero());
    }

    pub(super) fn expects_getter(&self, name: Atom) -> bool {
        self.script.expects_getter(self.constant(0), name)
    }

    pub(super) fn field(&mut self, name: Atom) -> Option<()> {
        let holder = self.pop();
        let value = match self.fields.get(&(holder.value, name)) {
            Some(value) => *value,
            None => {
                let object = self.values.object(&mut self.body, holder.value)?;
                let cache = self.cache(Cache::Field, name, holder.origin);
                let (misses, hit) = (
                    vec![has_other_shape(&object, cache)],
                    cached_place(&object, cache).load64(0),
                );
                self.look_up(misses, hit, call(Helper::Field, [object, name.expr(), cache.expr()]))
            }
        };
        self.fields.insert((holder.value, name), value);
        self.push_from(value, Origin::Field(name));
        Some(())
    }

    pub(super) fn method(&mut self, name: Atom) {
        let receiver = self.peek(0);
        let (boxed, mut misses) = self.receiver(receiver.value);
        let (object, cache) = (
            boxed.clone().payload(),
            self.cache(Cache::Method, name, receiver.origin),
        );
        let description = self.script.description;
        let is_stale = 0.load32(cache + 4).differs(0.load32(description.epoch_at));
        misses.extend([has_other_shape(&object, cache), is_stale]);
        let place = object
            .load32(object::PROPERTIES)
            .both(0.load32(cache + 8))
            .plus(0.load32(cache + 12));
        let method = self.look_up(
            misses,
            place.load64(0),
            call(Helper::Method, [boxed, name.expr(), cache.expr()]),
        );
        self.push_from(method, Origin::Field(name));
    }

    pub(super) fn length(&mut self) {
        let holder = self.pop().value;
        let (boxed, mut misses) = self.receiver(holder);
        let array = boxed.clone().payload();
        misses.push(is_no_array(&array));
        let length = self.look_up(
            misses,
            array.load32(object::PROPERTIES).load64(0),
            call(Helper::Length, [boxed]),
        );
        self.push(length);
    }

    pub(super) fn element(&mut self) {
        let (key, holder) = (self.pop().value, self.pop().value);
        let (key, (boxed, mut misses)) = (self.boxed(key), self.receiver(holder));
        let array = boxed.clone().payload();
        misses.extend([is_no_array(&array), is_outside(&array, &key)]);
        let element = self.look_up(
            misses,
            element_place(&array, &key).load64(0),
            call(Helper::Element, [boxed, key]),
        );
        self.push(element);
    }

    /// Emits the lookup of the address at which to write a property or element. The helper may add the property, so no guard may follow.
    fn find_place(&mut self, cached: Option<(Vec<Expr>, Expr)>, helper: Expr) -> Register {
        self.values.settle(&mut self.body);
        let place = self.body.register(I32);
        let ask = |body: &mut Body| ask_for(body, place, helper);
        match cached {
            Some((misses, hit)) => self.body.unless(misses, |body| body.set(place, hit), ask),
            None => ask(&mut self.body),
        }
        place
    }

    fn replace(&mut self, place: Register, value: Value) {
        let boxed = self.boxed(value);
        self.absorb_drop();
        let mut spare = self.commit(&[value]);
        spare.push(Value::Boxed(self.body.bind(I64, place.load64(0))));
        self.body.emit(place.store64(0, boxed));
        self.complete(spare);
    }

    pub(super) fn note_field(&mut self, holder: Value, name: Atom, value: Value) {
        self.fields.retain(|(_, other), _| *other != name);
        self.fields.insert((holder, name), value);
    }

    /// Emits code that puts the address of an existing field into `place`. It never adds the field.
    pub(super) fn existing_place(&mut self, holder: Operand, name: Atom, place: Register) -> Option<()> {
        let object = self.values.object(&mut self.body, holder.value)?;
        let cache = self.cache(Cache::ExistingPlace, name, holder.origin);
        let (misses, hit) = (misses_of_write(&object, cache), cached_place(&object, cache));
        let helper = call(Helper::ExistingPlace, [object, name.expr(), cache.expr()]);
        self.body
            .unless(misses, |body| body.set(place, hit), |body| ask_for(body, place, helper));
        Some(())
    }

    pub(super) fn set_field(&mut self, name: Atom) -> Option<()> {
        let (value, holder) = (self.pop().value, self.pop());
        let object = self.values.object(&mut self.body, holder.value)?;
        let cache = self.cache(Cache::Place, name, holder.origin);
        let cached = (misses_of_write(&object, cache), cached_place(&object, cache));
        let place = self.find_place(
            Some(cached),
            call(Helper::FieldPlace, [object, name.expr(), cache.expr()]),
        );
        self.note_field(holder.value, name, value);
        self.replace(place, value);
        Some(())
    }

    pub(super) fn define_field(&mut self, name: Atom) -> Option<()> {
        let (value, holder) = (self.pop().value, self.peek(0).value);
        let object = self.values.object(&mut self.body, holder)?;
        let boxed = self.boxed(value);
        let made_with = self.unit.literals.places.get(&self.index).map(|index| {
            // The interpreter makes an object without fields.
            let is_lacking = object
                .clone()
                .load32(object::SHAPE)
                .load32(SHAPE_COUNT)
                .with(Code::I32LeU, *index);
            (
                vec![is_lacking],
                object.clone().load32(object::PROPERTIES).plus(8 * index),
            )
        });
        let place = match made_with {
            Some((_, place)) if self.literals.contains(&holder) => self.body.bind(I32, place),
            _ => {
                let cache = self.additions.cache(Cache::NewPlace);
                self.find_place(made_with, call(Helper::NewPlace, [object, name.expr(), cache.expr()]))
            }
        };
        self.note_field(holder, name, value);
        self.absorb_drop();
        let spare = self.commit(&[value]);
        self.body.emit(place.store64(0, boxed));
        self.complete(spare);
        Some(())
    }

    pub(super) fn set_element(&mut self) -> Option<()> {
        let (value, key, holder) = (self.pop().value, self.pop().value, self.pop().value);
        let object = self.values.object(&mut self.body, holder)?;
        let (key, boxed) = (self.boxed(key), self.boxed(value));
        let cached = (
            vec![is_no_array(&object), is_outside(&object, &key)],
            element_place(&object, &key),
        );
        let place = self.find_place(Some(cached), call(Helper::ElementPlace, [object, key, boxed]));
        self.fields.clear();
        self.replace(place, value);
        Some(())
    }

    fn private_place(&mut self, holder: Value, name: Value) -> Option<Register> {
        let (object, name) = (self.values.object(&mut self.body, holder)?, self.boxed(name));
        Some(self.find_place(None, call(Helper::PrivatePlace, [object, name])))
    }

    pub(super) fn private(&mut self) -> Option<()> {
        let (name, holder) = (self.pop().value, self.pop().value);
        let place = self.private_place(holder, name)?;
        let value = self.body.bind(I64, place.load64(0));
        self.push(Value::Boxed(value));
        Some(())
    }

    pub(super) fn set_private(&mut self) -> Option<()> {
        let (name, value, holder) = (self.pop().value, self.pop().value, self.pop().value);
        let place = self.private_place(holder, name)?;
        self.replace(place, value);
        Some(())
    }
}
