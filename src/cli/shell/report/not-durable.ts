/** The note for a write that only non-durable peers, such as tabs, have stored. */
export const notDurable = 'no durable peer has it yet; it goes there as soon as one can be reached'
