/** Checks the arguments of `changes`. */
import type { KeyPart } from '../api/keys.ts'
import { kindOf } from '../runtime/text.ts'
import { keyBytes } from './key-input.ts'
import { OptionReader } from './option-reader.ts'
import { checkRange } from './options.ts'

/** Which feed to read, and from where. */
export interface CheckedChanges {
  readonly list: Uint8Array
  readonly cursor: string | undefined
}

export function checkChanges(
  name: KeyPart,
  options: unknown
): { readonly asked: CheckedChanges; readonly signal: AbortSignal | undefined } {
  const reader = new OptionReader('changes options', options, ['cursor', 'signal'])
  const signal = reader.signal('signal')
  // A storage that has no cursor yet often answers with null.
  const cursor = reader.get('cursor') ?? undefined
  if (cursor !== undefined && typeof cursor !== 'string')
    reader.problem(
      'ERR_OPTIONS',
      `cursor must be the cursor of a page or 'now', got ${kindOf(cursor)}`
    )
  reader.finish()
  const { list } = checkRange(name, undefined)
  // Throws for a name that leaves no room for an item.
  keyBytes([list, Uint8Array.of(0)])
  return { asked: { list, cursor: cursor as string | undefined }, signal }
}
