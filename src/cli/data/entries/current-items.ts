/**
 * Reads many keys, or whole lists, for the commands that work in bulk. It fails if their owners
 * (the servers that store them) do not answer, because a cached copy may be stale.
 */
import { timeoutMsMax } from '../../../dynamo/core/limits.ts'
import { itemKey } from '../../../dynamo/core/ring/two-part-key.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { Access } from '../../access/access.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import type { Siblings } from './entry-format.ts'
import { ownersAwayError } from './selection.ts'

export interface Current {
  readonly key: Uint8Array
  readonly siblings: Siblings
  readonly context: Uint8Array
}

const keysPerRequest = 512
/**
 * The default timeout is long, because a bulk command makes hundreds of requests at once, and each
 * may have to wait for the others.
 */
const timeoutMsDefault = 30_000

export const bulkFlags: Flags = {
  timeout: {
    kind: 'duration',
    value: 'TIME',
    max: timeoutMsMax,
    help: `Longest wait for each read and write. Default: ${timeoutMsDefault / 1000}s.`
  }
}

export const bulkOptions = (invocation: Invocation, terminal: Terminal): GetOptions => ({
  signal: terminal.interrupted,
  timeoutMs: invocation.number('timeout') ?? timeoutMsDefault
})

/** Yields the keys' values in the order of `keys`. */
export async function* currentKeys(
  access: Access,
  keys: readonly Uint8Array[],
  options: GetOptions
): AsyncIterable<Current> {
  for (let from = 0; from < keys.length; from += keysPerRequest)
    for await (const page of access.getMany(keys.slice(from, from + keysPerRequest), options)) {
      if (page.from !== 'owners') throw ownersAwayError()
      // In a page of `getMany`, `item` is the whole key.
      for (const { item, siblings, context } of page.items) yield { key: item, siblings, context }
    }
}

export async function* currentItems(
  access: Access,
  name: string,
  options: GetOptions
): AsyncIterable<Current> {
  const list = utf8(name)
  for await (const page of access.range(list, options)) {
    if (page.from !== 'owners') throw ownersAwayError()
    for (const { item, siblings, context } of page.items)
      yield { key: itemKey(list, item), siblings, context }
  }
}
