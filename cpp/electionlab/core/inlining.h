// Inlining hints for the simulator's event loop. EL_HOT marks code that runs at every event and
// must be inlined. EL_COLD marks code that must not be inlined, because it runs rarely or only
// while a run is being recorded.
#pragma once

// In a browser, code size matters more than speed, so WebAssembly builds get no hints.
#if defined(__GNUC__) && !defined(__wasm__)
#define EL_COLD [[gnu::noinline]]
#define EL_HOT [[gnu::always_inline]] inline
// EL_FLAT inlines all calls inside a function, except calls to EL_COLD functions.
#define EL_FLAT [[gnu::flatten]]
// EL_SMALL marks setup code, which is optimised for size instead of speed.
#define EL_SMALL [[gnu::cold, gnu::noinline]]
#else
#define EL_SMALL
#define EL_COLD
#define EL_HOT inline
#define EL_FLAT
#endif
