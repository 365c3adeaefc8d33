/** The one part of `room-key.ts` that a page needs before its engine has loaded. */

/** What the keys of rooms begin with. */
export const presencePrefix = ':presence:'
