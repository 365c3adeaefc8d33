/**
 * Estimates from a value's bytes how much of the heap it takes once it is decoded. The HTTP handler
 * limits the sum of these *weights* (`admission-semaphore.ts`), so that concurrent requests cannot
 * exhaust the heap.
 *
 * The length alone would be a poor estimate. A megabyte of one JSON string takes about a megabyte,
 * but a megabyte of `[[],[],[]]` becomes hundreds of thousands of arrays. A unit of weight stands
 * for up to 50 bytes or so of the heap.
 */
import type { SiblingInfo } from '../../store/api/requests.ts'
import { HttpError } from './failures.ts'

/** The most weight that all writes under way may together keep decoded. */
export const weightAtOnceMax: number = 1024 * 1024
/**
 * The limit on the total weight of one entry's concurrent values (*siblings*). A single value of
 * the largest allowed size stays below it, so only an entry with several values can exceed it.
 */
const entryWeightMax = 1.5 * 1024 * 1024

/**
 * The weight of each byte, in eighths. Any byte weighs 1/8, and each of `[{,:` a whole unit more,
 * because it begins a value of its own.
 */
const EIGHTHS = Uint8Array.from({ length: 256 }, (_, byte) =>
  '[{,:'.includes(String.fromCharCode(byte)) ? 9 : 1
)

export function weightOf(bytes: Uint8Array): number {
  // No JSON begins with a byte below the tab (9). An encrypted value does. Its brackets and commas
  // cannot be counted, and it may hold heavy JSON, so it weighs half a unit for each byte.
  if ((bytes[0] ?? 0) < 9) return bytes.length >> 1
  let eighths = 0
  for (let index = 0; index < bytes.length; index++)
    eighths += EIGHTHS[bytes[index] as number] as number
  return eighths >> 3
}

/**
 * Returns the total weight of an entry's concurrent values (*siblings*), all of which a merge has
 * decoded at once. Throws `ERR_TOO_MANY_SIBLINGS` if they are too heavy for that.
 */
export function decodableWeightOf(siblings: readonly SiblingInfo[]): number {
  let weight = 0
  for (const { value } of siblings) {
    weight += value === undefined ? 0 : weightOf(value)
    if (weight > entryWeightMax) throw tooHeavy()
  }
  return weight
}

function tooHeavy(): HttpError {
  const advice = 'Delete the entry, or read the values below /lists and write their merge there.'
  return new HttpError(
    409,
    'ERR_TOO_MANY_SIBLINGS',
    `The concurrent values of the entry are too large for the server to merge. ${advice}`
  )
}
