/**
 * Counts the writes of an import or an undo for which the app would call a *hook*, its function
 * that runs after each change of a collection. The operator is asked first, because a hook may act
 * outside the store: 5,000 imported orders that are done would send 5,000 mails.
 *
 * `--yes` agrees to a change of data, and is often typed by habit. So it covers only a few calls of
 * hooks. It does not skip them either, because a hook may keep another system in step.
 */
import { hookedKey, tracedName } from '../../../app/keys/hooked-names.ts'
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import { printable } from '../../../store/support/escape.ts'
import { keyBytes } from '../../../store/support/key-input.ts'
import type { Access } from '../../access/access.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'
import { currentKeys } from './current-items.ts'
import { entryNameOf, valuesOf } from './entry-format.ts'

const defaultHooksMax = 100

export const hookFlags: Flags = {
  'no-hooks': {
    kind: 'switch',
    help: "Call none of the app's hooks for these writes. Histories and derived lists still follow, and so do the hooks of derived lists. Default: ask."
  },
  'hooks-max': {
    kind: 'integer',
    value: 'N',
    min: 0,
    help: `With --yes, change nothing if hooks would run for more entries than this. Default: ${defaultHooksMax}.`
  }
}

export class HookedWrites {
  readonly #byCollection = new Map<string, number>()

  add(key: Uint8Array): void {
    const [list] = entryNameOf(key) ?? []
    // The collection of a list is its name up to the first `:` or `/`.
    const [collection] = list?.split(/[:/]/, 1) ?? []
    if (collection !== undefined)
      this.#byCollection.set(collection, (this.#byCollection.get(collection) ?? 0) + 1)
  }

  /**
   * What to say before the question, with a space at its end. It is empty if no hook would run, or
   * if nobody is asked. Throws `ERR_USAGE` if hooks would run for more entries than --yes covers.
   */
  async warning(invocation: Invocation, access: Access, options: GetOptions): Promise<string> {
    const isAsked = !invocation.switch('yes')
    const hooksMax = invocation.number('hooks-max') ?? defaultHooksMax
    const writeCount = [...this.#byCollection.values()].reduce((sum, count) => sum + count, 0)
    if (writeCount <= (isAsked ? 0 : hooksMax)) return ''
    const hooked = await hookedNames(access, options)
    let warning = ''
    let hookedCount = 0
    for (const [name, count] of this.#byCollection) {
      const entries = `${counted(count, 'entry', 'entries')} of ${printable(name)}`
      if (hooked.has(name) && !invocation.switch('no-hooks'))
        warning += `The app's hook will run for ${entries}, and may send a mail for each; --no-hooks prevents that. `
      else if (hooked.has(tracedName(name)))
        warning += `The hook of a derived list may run for ${entries}. `
      else continue
      hookedCount += count
    }
    if (isAsked) return warning
    if (hookedCount <= hooksMax) return ''
    throw usageError(
      `${warning}--yes allows hooks for ${counted(hooksMax, 'entry', 'entries')}. If you want them all, add --hooks-max ${hookedCount}. Nothing was changed.`
    )
  }
}

/** The names that the app's back ends have published (`app/jobs/hooked.ts`). */
async function hookedNames(access: Access, options: GetOptions): Promise<ReadonlySet<string>> {
  const values: Uint8Array[] = []
  try {
    for await (const { siblings } of currentKeys(access, [keyBytes(hookedKey)], options))
      values.push(...valuesOf(siblings))
  } catch (error) {
    // A peer whose ticket covers only some lists cannot tell. It is no operator's peer.
    if (!isStoreError(error) || error.code !== 'ERR_FORBIDDEN') throw error
  }
  return new Set(values.flatMap(value => JSON.parse(decodeUtf8(value) ?? '[]') as string[]))
}
