/** The list that every contender holds. An item has about 200 bytes as JSON, and packs badly. */
import { prng } from '../../../src/dynamo/core/prng.ts'

export interface Item {
  readonly title: string
  readonly note: string
  readonly amount: number
  readonly done: boolean
}

export type Pair = readonly [id: string, item: Item]

/** The rows that a page draws. It holds all others, too. */
export const rowsOnScreen = 50

export function pairsOf(from: number, count: number): readonly Pair[] {
  const random = prng(`items from ${from}`)
  const letters = (length: number): string =>
    Array.from({ length }, () => random.below(36).toString(36)).join('')
  return Array.from({ length: count }, (_, index) => [
    `item-${String(from + index).padStart(7, '0')}`,
    { title: letters(40), note: letters(95), amount: random.below(1000), done: index % 2 === 0 }
  ])
}

/** Equal for the same items in any order, so that no contender is fast by losing some. */
export function textOf(pairs: readonly Pair[]): string {
  const lines = pairs.map(([id, item]) =>
    [id, item.title, item.note, item.amount, item.done].join()
  )
  return lines.sort().join()
}
