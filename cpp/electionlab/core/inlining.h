// What a compiler cannot know: kept out of the loop's code is what happens rarely, or only while
// recording; kept in it is what happens at every event.
#pragma once

#if defined(__GNUC__) && !defined(__wasm__)  // in a page, size matters more than speed
#define EL_COLD [[gnu::noinline]]
#define EL_HOT [[gnu::always_inline]] inline
#define EL_FLAT [[gnu::flatten]]               // with all that it calls, except for what is cold
#define EL_SMALL [[gnu::cold, gnu::noinline]]  // runs only while setting up: optimised for size
#else
#define EL_SMALL
#define EL_COLD
#define EL_HOT inline
#define EL_FLAT
#endif
