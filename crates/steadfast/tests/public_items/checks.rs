//! Macros that turn the released declaration of an item into code that depends on all of it.

use std::marker::PhantomData;

pub(crate) fn type_of<T>(_: &T) -> PhantomData<T> {
    PhantomData
}

/// The two statements prevent a coercion, by which a `Box<T>` would pass for a `T`.
macro_rules! has_type {
    ($reference:expr, $type:ty) => {
        let found = $crate::checks::type_of($reference);
        let _: std::marker::PhantomData<$type> = found;
    };
}

macro_rules! same_type {
    ($alias:ty, $type:ty) => {
        const _: std::marker::PhantomData<$alias> = std::marker::PhantomData::<$type>;
    };
}

macro_rules! implements {
    ($type:ty: $($bound:path),+) => {
        const _: () = {
            const fn check<T>() where $(T: $bound),+ {}
            check::<$type>();
        };
    };
}

/// A trait that programs use as `dyn`, and its supertraits.
macro_rules! trait_object {
    ($trait:ident: $($bound:path),+) => {
        const _: () = {
            const fn check<T>() where T: ?Sized, $(T: $bound),+ {}
            check::<dyn $trait>();
        };
    };
}

/// The public fields of a struct that may get more fields.
macro_rules! some_fields {
    ($struct:ident { $($field:tt: $type:ty),+ $(,)? }) => {
        const _: fn(&$struct) = |value| {
            $(has_type!(&value.$field, $type);)+
        };
    };
}

/// A struct that programs can build with a literal, and take apart.
macro_rules! all_fields {
    ($struct:ident { $($field:tt: $type:ty),+ $(,)? }) => {
        some_fields! { $struct { $($field: $type),+ } }
        const _: fn($struct) -> $struct = |value| $struct { $($field: value.$field),+ };
    };
}

/// An exhaustive match, and the constructor of each variant.
macro_rules! all_variants {
    ($enum:ident { $($variant:ident $(($($tuple:tt)+))? $({ $($fields:tt)+ })?),+ $(,)? }) => {
        const _: fn(&$enum) = |value| match value {
            $($enum::$variant { .. } => {})+
        };
        $(variant! { $enum::$variant $(($($tuple)+))? $({ $($fields)+ })? })+
    };
}

macro_rules! variant {
    ($enum:ident::$variant:ident) => {
        const _: fn() -> $enum = || $enum::$variant;
    };
    ($enum:ident::$variant:ident($($type:ty),+)) => {
        const _: fn($($type),+) -> $enum = $enum::$variant;
    };
    ($enum:ident::$variant:ident { $($field:ident: $type:ty),+ $(,)? }) => {
        const _: fn(&$enum) = |value| {
            if let $enum::$variant { $($field),+ } = value {
                $(has_type!($field, $type);)+
            }
        };
    };
}

/// Implements a trait with only its required methods, and again with the provided ones.
macro_rules! implementable {
    ($trait:ident requires { $($required:tt)+ } provides { $($provided:tt)+ }) => {
        implementable! { $trait requires { $($required)+ } }
        implementable! { $trait requires { $($required)+ $($provided)+ } }
    };
    (
        $(#[$derive:meta])?
        $trait:ident requires { $(fn $method:ident $parameters:tt $(-> $result:ty)?;)+ }
    ) => {
        const _: () = {
            $(#[$derive])?
            struct Own;

            #[allow(unused_variables)]
            impl $trait for Own {
                $(fn $method $parameters $(-> $result)? { unreachable!() })+
            }
        };
    };
}
