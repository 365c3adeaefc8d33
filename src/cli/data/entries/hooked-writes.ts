/**
 * Counts the writes of an import or an undo for which the app would call a *hook*, its function
 * that runs after each change of a collection. The operator is asked first, because a hook may act
 * outside the store: 5,000 imported orders that are done would send 5,000 mails.
 */
import { hookedKey, tracedName } from '../../../app/keys/hooked-names.ts'
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import { printable } from '../../../store/support/escape.ts'
import { keyBytes } from '../../../store/support/key-input.ts'
import type { Access } from '../../access/access.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'
import { currentKeys } from './current-items.ts'
import { entryNameOf, valuesOf } from './entry-format.ts'

export const hookFlags: Flags = {
  'no-hooks': {
    kind: 'switch',
    help: "Call none of the app's hooks for these writes. Histories and derived lists still follow, and so do the hooks of derived lists. Default: ask, and with --yes call them."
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
   * if nobody is asked.
   */
  async warning(invocation: Invocation, access: Access, options: GetOptions): Promise<string> {
    if (invocation.switch('yes') || this.#byCollection.size === 0) return ''
    const hooked = await hookedNames(access, options)
    let warning = ''
    for (const [name, count] of this.#byCollection) {
      const entries = `${counted(count, 'entry', 'entries')} of ${printable(name)}`
      if (hooked.has(name) && !invocation.switch('no-hooks'))
        warning += `The app's hook will run for ${entries}, and may send a mail for each; --no-hooks prevents that. `
      else if (hooked.has(tracedName(name)))
        warning += `The hook of a derived list may run for ${entries}. `
    }
    return warning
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
