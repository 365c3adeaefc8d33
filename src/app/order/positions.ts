/**
 * Fractional indexing: a *position* is a text by which items are sorted, and between any two
 * positions there is another. So moving an item rewrites only that item. `order.ts` calls this.
 *
 * The library `fractional-indexing` makes *keys* with that property. A key is a whole number,
 * followed by an optional fraction. Its first digit says how long the whole number is. So `51` and
 * `52` are successive whole numbers, and `51234`, which is `51` with the fraction `234`, lies
 * between them. A position is a *path* of such keys, like the section number 5.2.1. For example,
 * `52051234` is the path of the keys `52` and `51234`. The reasons for this form:
 * - A single key grows by a digit with every few inserts at one place. A path instead goes one
 *   level down, where further inserts count in short whole numbers again.
 * - The last key of a new position is random, so two people who insert at one place get different
 *   positions.
 * - Keys have the digits 1 to 9, and 0 separates them. Digits sort in every locale as they do by
 *   code unit, which letters do not.
 *
 * Two items may still have the same position, or none. So items are compared by their *rank*, which
 * is the position with the item's id as one more key.
 */
import { generateKeyBetween } from 'fractional-indexing'

type Path = readonly string[]

const digits = '123456789'
/**
 * The first digit of a key says how long its whole number is. The library needs an even count of
 * these.
 */
const heads = '12345678'
const separator = '0'
/** The whole number that the library begins with. */
const zero = '51'
/** The lowest whole number that is a key. Items without a usable position stand below it. */
const lowest = '11112'
/** A new key that would be longer than this goes one level down instead. */
const newKeyDigitsMax = 10
/**
 * This is above the longest key that an id gives. The library recurses for each digit, so a longer
 * key counts as damaged.
 */
const keyDigitsMax = 4096
/** So many characters of a damaged position count for the order. */
const damagedCharactersMax = 128
const randomDigits = 7

/**
 * What an item is sorted by: its position, and then its id. Ids are unique, so a new position fits
 * between any two items, even if their own positions are equal.
 */
export function rankOf(position: string, id: string): string {
  const path = position.split(separator).every(isKey)
    ? [position]
    : [lowest, keyOfText(position.slice(0, damagedCharactersMax))]
  return [...path, keyOfText(id)].join(separator)
}

/** A new position between two ranks. `undefined` stands for an end of the list. */
export function positionBetween(
  lowerRank: string | undefined,
  upperRank: string | undefined
): string {
  const lower = lowerRank?.split(separator) ?? []
  const upper = upperRank?.split(separator) ?? []
  return [...pathBetween(lower, upper), randomKey()].join(separator)
}

/**
 * Returns a path between two others: by a short key at the first level at which they differ, or
 * else by a branch further down.
 */
function pathBetween(lower: Path, upper: Path): Path {
  let level = 0
  while (level < lower.length && lower[level] === upper[level]) level++
  const middle = shortKeyBetween(lower[level], upper[level])
  if (middle !== undefined) return [...lower.slice(0, level), middle]
  // No short key fits in between. So go down a level: just after `lower`, or just before `upper`.
  const after =
    level < lower.length
      ? branchOf(lower, level, key => shortKeyBetween(key, undefined))
      : undefined
  const before = branchOf(upper, level, key => shortKeyBetween(undefined, key))
  if (after === undefined) return before ?? lower
  // The shorter branch wins, with one exception. `upper` is a rank, so its last key is an item's
  // id. Say that this item has the position 5.2, and so the rank 5.2.ID. A branch as deep as that,
  // 5.2.X, comes before the item by rank. But an app that sorts by position alone would show 5.2.X
  // after 5.2. So `after` is taken in that case.
  if (before === undefined || before.length >= upper.length) return after
  return before.join('').length < after.join('').length ? before : after
}

/**
 * Returns a path right next to `path`. It keeps the keys up to `level`, and goes on along `path`
 * until `neighbourOf` finds a short key beside the one there, which ends the result.
 */
function branchOf(
  path: Path,
  level: number,
  neighbourOf: (key: string | undefined) => string | undefined
): Path | undefined {
  for (let below = level + 1; below <= path.length; below++) {
    const neighbour = neighbourOf(path[below])
    if (neighbour !== undefined) return [...path.slice(0, below), neighbour]
  }
  return undefined
}

function shortKeyBetween(lower: string | undefined, upper: string | undefined): string | undefined {
  const key = generateKeyBetween(lower, upper, digits, heads)
  // Below the lowest whole number, the library gives one that it then refuses as a key.
  return key.length <= newKeyDigitsMax && isKey(key) ? key : undefined
}

function isKey(text: string): boolean {
  // The library checks the form of a key, but not its characters.
  if (text.length > keyDigitsMax || !/^[1-9]+$/.test(text)) return false
  try {
    generateKeyBetween(text, undefined, digits, heads)
    return true
  } catch {
    return false
  }
}

/**
 * Returns a random key. A key may not end with the lowest digit, so the random part has the digits
 * 2 to 9.
 */
function randomKey(): string {
  return (
    zero +
    Array.from(crypto.getRandomValues(new Uint8Array(randomDigits)), byte => 2 + (byte % 8)).join(
      ''
    )
  )
}

/** Each byte as three of the digits 2 to 8: its three digits in base 7, each plus 2. */
const digitsOfByte = /* @__PURE__ */ Array.from({ length: 256 }, (_, byte) =>
  String(Number(byte.toString(7)) + 222)
)
const encoder = /* @__PURE__ */ new TextEncoder()

/**
 * Keys of texts sort as the UTF-8 bytes of the texts do, which is the order of a collection's ids.
 */
function keyOfText(text: string): string {
  let key = zero
  for (const byte of encoder.encode(text)) key += digitsOfByte[byte]
  return key
}
