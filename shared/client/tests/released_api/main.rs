//! Programs written against releases 0.2 to 0.6 keep compiling. Nothing here runs: the check is that it compiles.
//!
//! The modules list each public enum, and each struct whose fields are all public, as its release declared it. Adding, removing or
//! retyping a field or variant breaks the build, and so does `#[non_exhaustive]`. Do not edit a declaration to make it compile: add a
//! method or a new type to the library instead.
//!
//! An `open` type is `#[non_exhaustive]`: it may grow, but keeps what is listed. An `impl` lists method signatures.
//! `Type: Trait` lists the traits that a type implements, besides `Send` and `Sync`.

/// Stands for a value of exactly this type.
fn any<T>() -> T {
    unreachable!("this code is only compiled")
}

fn is<T>(_: &T) {}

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
    (open struct $name:ident { $($field:ident: $type:ty),* $(,)? }) => {
        const _: fn(&mut $name) = |value| {
            $(value.$field = crate::any::<$type>();)*
        };
    };
    (open enum $name:ident {
        $($variant:ident $(($($item:ty),*))? $({ $($field:ident: $type:ty),* $(,)? })?),* $(,)?
    }) => {
        $(const _: fn() -> $name =
            || $name::$variant $(($(crate::any::<$item>()),*))? $({ $($field: crate::any::<$type>()),* })?;)*
    };
    (impl $name:ident { $(fn $method:ident($($argument:ty),*) $(.$wait:tt)? -> $result:ty;)* }) => {
        $(const _: fn() = || {
            drop(async { crate::is::<$result>(&$name::$method($(crate::any::<$argument>()),*) $(.$wait)?) });
        };)*
    };
    ($name:ident: $($bounds:tt)+) => {
        const _: () = {
            const fn implements<T: Send + Sync + $($bounds)+>() {}
            implements::<$name>();
        };
    };
}

mod client;
mod client_0_3;
mod client_0_4;
mod common;
mod exports;
mod release_0_5;
mod release_0_6;
mod transport;
mod wire;
mod wire_0_3;
mod wire_0_4;
