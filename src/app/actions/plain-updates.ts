/**
 * Refuses an update that a retry would count again. An action's `apply`, a job and a hook run again
 * from their start after a failure, and only their *steps* are skipped (`steps.ts`). Say that `apply`
 * lowers a stock with the collection's own `update`, and then fails to send a mail. Each retry would
 * lower the stock again. So such a *plain* update must be idempotent, as setting a status is. It is
 * checked in the first run too, so that the developer meets the error before her users do.
 *
 * A plain update cannot silently become a step. Steps of one entry are told apart by their order. A
 * job that adds the unbooked orders to a total would have its retry's first order skipped.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { guardingUpdates } from '../../store/extension/write-author.ts'
import { isSameValue } from '../../store/support/same-value.ts'

/** Runs a function of the app, and refuses its plain updates on this peer unless they are idempotent. */
export function guardingPlainUpdates(
  { peerId }: { readonly peerId: string },
  run: () => unknown
): Promise<unknown> {
  return guardingUpdates(({ peer, list }, change) => {
    // The library's own lists, such as a team's members, have their own ways to count once.
    if (peer.peerId !== peerId || list.startsWith('@')) return change
    return value => {
      const once = tryOnCopy(change, value)
      const twice = once === undefined ? undefined : tryOnCopy(change, once)
      // The real call comes last, because the app may keep what its function has seen.
      const next = change(value)
      if (twice !== undefined && accumulates(once, twice, next)) throw notRepeatableError(list)
      return next
    }
  }, run)
}

/** A function that throws changes nothing, like one that returns `undefined`. */
function tryOnCopy<Value>(
  change: (value: Value | undefined) => Value | undefined,
  value: Value | undefined
): Value | undefined {
  try {
    return change(structuredClone(value))
  } catch {
    return undefined
  }
}

/**
 * True if applying a function `twice` gives something else than applying it `once`. `onceMore` is a
 * second sample of `once`. What differs between those two, such as a timestamp or a random id,
 * proves nothing, so only the other parts are compared.
 */
function accumulates(once: unknown, twice: unknown, onceMore: unknown): boolean {
  if (isSameValue(once, onceMore)) return !isSameValue(once, twice)
  const fieldsOf = (value: unknown): ReadonlyMap<string, unknown> =>
    new Map(typeof value === 'object' && value !== null ? Object.entries(value) : [])
  const [first, second, sample] = [fieldsOf(once), fieldsOf(twice), fieldsOf(onceMore)]
  if (first.size === sample.size && second.size > first.size) return true
  return [...first].some(([name, part]) => accumulates(part, second.get(name), sample.get(name)))
}

const notRepeatableError = (list: string): StoreError =>
  new StoreError(
    'ERR_USAGE',
    `This update of ${JSON.stringify(list)} would count again each time that its action, job or ` +
      'hook is retried. Call the step update(collection, id, change), which your function gets in ' +
      'its second argument, or make the update inside a step.',
    { outcome: 'none' }
  )
