/**
 * Swarm testing: the mix of operations that the users of one run prefer. A bug needs a few
 * particular edits of one entry at the same time, and runs that do everything seldom have those. So
 * each run has a theme, with the faults that go with it.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { DeviceFaultKind } from '../fault-kinds.ts'
import type { Change, List, Value } from './app.ts'

type Field = 'registers' | 'count' | 'amount' | 'tags' | 'goods'

export interface Habits {
  /** The lists that the users edit. One that is named twice is edited twice as often. */
  readonly lists: readonly List[]
  /** What they change in a cart. */
  readonly fields: readonly Field[]
  /** The ids that all of them edit in each list. */
  readonly sharedIds: number
  readonly deletesPerCent: number
  /** An offer expires within this time, and a second. */
  readonly offerLifeMsMax: number
  /** Faults that are more frequent than others. */
  readonly faults: readonly DeviceFaultKind[]
  /** True if tombstones are reaped, and devices are away for longer than that takes. */
  readonly forgets: boolean
  /**
   * True if the app takes many updates from a queue of jobs, each with a request id. A restored
   * device does its latest jobs again.
   */
  readonly hasJobs?: boolean
  /**
   * True if they work on the newest offers, which they renew, also offline, or delete and begin
   * again.
   */
  readonly renews?: boolean
  /** True if they also move cards by batches, and write orders (`errands.ts`). */
  readonly hasErrands?: boolean
  /** True if they also read long lists, on devices with a small cache (`reading.ts`). */
  readonly reads?: boolean
}

const allFields: readonly Field[] = ['registers', 'count', 'amount', 'tags', 'goods']
export const usual: Habits = {
  lists: ['carts'],
  fields: allFields,
  sharedIds: 2,
  deletesPerCent: 0,
  offerLifeMsMax: 20_000,
  faults: [],
  forgets: false
}

const themes: readonly Habits[] = [
  { ...usual, lists: ['carts', 'carts', 'notes', 'offers'], deletesPerCent: 5 },
  { ...usual, lists: ['carts', 'carts', 'notes', 'offers'], deletesPerCent: 10, forgets: true },
  {
    ...usual,
    fields: ['count', 'tags'],
    faults: ['device-restored', 'reload-mid-call', 'lost-answers']
  },
  { ...usual, fields: ['goods'], sharedIds: 1, faults: ['offline', 'offline'] },
  { ...usual, fields: ['amount'], sharedIds: 5, faults: ['app-upgrade', 'offline', 'offline'] },
  {
    ...usual,
    lists: ['carts', 'carts', 'notes'],
    deletesPerCent: 3,
    faults: ['ticket-shrinks', 'login-expires', 'offline']
  },
  { ...usual, lists: ['notes'], deletesPerCent: 10, faults: ['offline', 'app-closed'] },
  { ...usual, lists: ['offers'], sharedIds: 4, deletesPerCent: 3, faults: ['offline'] },
  {
    ...usual,
    lists: ['carts', 'notes'],
    sharedIds: 5,
    deletesPerCent: 25,
    faults: ['device-away', 'night'],
    forgets: true
  }
]

const withJobs: Habits = {
  ...usual,
  sharedIds: 1,
  faults: ['device-restored', 'device-restored', 'lost-answers'],
  hasJobs: true
}
const withRenewals: Habits = {
  ...usual,
  lists: ['offers'],
  deletesPerCent: 20,
  faults: ['offline', 'offline', 'offline'],
  offerLifeMsMax: 8000,
  renews: true
}

const withErrands: Habits = {
  ...usual,
  lists: ['carts', 'notes'],
  deletesPerCent: 5,
  faults: ['offline', 'offline', 'ticket-shrinks', 'reload-mid-call'],
  hasErrands: true
}

const withReading: Habits = {
  ...usual,
  lists: ['carts', 'notes'],
  deletesPerCent: 5,
  faults: ['offline', 'offline', 'reload', 'app-closed'],
  reads: true
}

const tags = ['new', 'sale']
const goods = ['eggs', 'milk']

export function drawHabits(random: Prng): Habits {
  if (random.fork('readers').below(6) === 0) return withReading
  if (random.fork('errands').below(5) === 0) return withErrands
  if (random.fork('jobs').below(10) === 0) return withJobs
  return random.fork('renewals').below(10) === 0 ? withRenewals : oneOf(random, themes)
}

/**
 * The change that the edit with this number makes. It always alters the value, since an `update`
 * states only what it changed.
 */
export function drawChange(random: Prng, field: Field, edit: number, value: Value): Change {
  switch (field) {
    case 'registers':
      return random.below(2) === 0 ? { title: `t${edit}` } : { done: !value.done }
    case 'count':
      return { addToCount: edit }
    case 'amount':
      return value.stock === undefined
        ? { amount: amountOf(edit) }
        : { addToStock: 1 + random.below(9) }
    case 'tags': {
      const tag = oneOf(random, tags)
      return value.tags.includes(tag) && random.below(3) > 0 ? { removeTag: tag } : { addTag: tag }
    }
    case 'goods': {
      const name = oneOf(random, goods)
      const quantity = value.goods[name]
      if (quantity === undefined) return { addToGood: { name, by: firstCountOf(edit) } }
      if (quantity <= 1 || random.below(3) === 0)
        return { addToGood: { name, by: 2 + random.below(20) } }
      return random.below(3) === 0
        ? { removeGood: name }
        : { addToGood: { name, by: -1 - random.below(Math.min(quantity - 1, 20)) } }
    }
  }
}

/**
 * Amounts are far apart, so that the sum of two is never taken for a third one plus some counts.
 */
export function amountOf(edit: number): number {
  return 1_000_000 + edit * 1000
}

/**
 * Returns the count with which an edit creates a cart. If a page recreates a deleted counter with
 * the very count that it had, the store puts the old counter back, and the checks could not tell
 * which edits a sum is made of. So no first count is the sum of other first counts and their
 * changes.
 */
export function firstCountOf(edit: number): number {
  return 1_000_000 * amountOf(edit)
}

export function oneOf<Item>(random: Prng, items: readonly Item[]): Item {
  return items[random.below(items.length)] as Item
}
