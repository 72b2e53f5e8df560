//! Programs written against release 0.2 keep compiling. Nothing here runs: the check is that it compiles.
//!
//! The modules list each public enum, and each struct whose fields are all public, as that release declared it. Adding, removing or
//! retyping a field or variant breaks the build, and so does `#[non_exhaustive]`. Do not edit a declaration to make it compile: add a
//! method or a new type to the library instead.

/// Stands for a value of exactly this type.
fn any<T>() -> T {
    unreachable!("this code is only compiled")
}

/// Constructs a type in every way that its declaration allows, and matches it exhaustively.
macro_rules! released {
    (struct $name:ident $(<$parameter:ty>)? { $($field:ident: $type:ty),* $(,)? }) => {
        const _: fn() -> $name $(<$parameter>)? = || $name { $($field: crate::any::<$type>()),* };
    };
    (struct $name:ident($($type:ty),*)) => {
        const _: fn() -> $name = || $name($(crate::any::<$type>()),*);
    };
    (enum $name:ident {
        $($variant:ident $(($($item:ty),*))? $({ $($field:ident: $type:ty),* $(,)? })?),* $(,)?
    }) => {
        const _: fn($name) -> $name = |value| match value {
            $($name::$variant { .. } => {
                $name::$variant $(($(crate::any::<$item>()),*))? $({ $($field: crate::any::<$type>()),* })?
            })*
        };
    };
}

mod client;
mod common;
mod exports;
mod transport;
mod wire;
