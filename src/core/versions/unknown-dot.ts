/** The dot of a write that is known only by its name, because no coordinator had minted one. */
import type { Actor } from '../identifiers.ts'
import type { Dot } from './dot.ts'

/** No replica has the id 0. */
export const unknownDot: Dot = { actor: '1'.padStart(24, '0') as Actor, counter: 1 }
