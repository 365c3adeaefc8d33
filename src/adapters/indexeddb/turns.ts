/** Cuts the work on a large commit into tasks, so that the page can draw between them. */
import { afterTurn } from '../system/after-turn.ts'

/** A commit of more rows plans them, encodes them and packs them in a task each. */
export const rowsPerTaskMax = 1024
/** More bytes of large rows are encoded in one task, and handed to the browser in the next. */
export const bytesPerTaskMax: number = 512 * 1024

export const turn = (): Promise<void> => new Promise(afterTurn)
