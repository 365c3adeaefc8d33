/**
 * Implements `dynamesh put` for an entry of a collection. The app's *model* declares its
 * collections and the types of their entries. If the model covers the key, the given value is JSON,
 * and only the fields that it names are edited. For example, `{"done":true}` leaves a task's title
 * as it is.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import { keyText, printableJson } from '../../../store/support/escape.ts'
import { placeOf } from '../../../app/runtime/json-faults.ts'
import type { Access } from '../../access/access.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import type { Model } from '../model/model.ts'
import { notDurable } from '../../shell/report/not-durable.ts'
import { getOptions, putOptions } from '../requests/request-options.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { textIn } from '../../shell/terminal/text-file.ts'
import { differenceText } from './difference.ts'
import { EntryFormat, entryNameOf, type Siblings } from './entry-format.ts'
import { parseJson } from './json-value.ts'
import { adviceFor } from './team-names.ts'
import { appKindOf } from './overwrite-guard.ts'

interface PutRequest {
  readonly invocation: Invocation
  readonly terminal: Terminal
  readonly access: Access
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/**
 * Edits the entry. Resolves to false if the model does not cover the key, so that the caller puts
 * the bytes as they are.
 */
export async function putEntry(request: PutRequest, model: Model): Promise<boolean> {
  const { invocation, terminal, access, key, value } = request
  const name = entryNameOf(key)
  // The key begins like JSON, but names no entry, so it probably has a typing mistake. Without this
  // check it would be written as a plain key, which no page reads.
  if (name === undefined && invocation.has('model') && decodeUtf8(key)?.startsWith('[') === true)
    throw usageError(
      `The key of an entry is JSON like '["tasks","milk"]', with two backslashes for each one. Nothing was written.`
    )
  // Bytes that are already in an entry's stored format are put as they are, because a script may
  // copy what `dynamesh get` has given it.
  if (name === undefined || appKindOf(value) === 'entry') return false
  const [list] = name
  // If the user has given --model, a list that the model does not declare is an error.
  const options = invocation.has('model') ? model.mustHave(list) : model.optionsOf(list)
  if (options === undefined) return false
  const rawOnlyFlag = ['add-sibling', 'context', 'context-file'].find(flag => invocation.has(flag))
  if (rawOnlyFlag !== undefined)
    throw usageError(`An edit is made to the entry as it is now, so --${rawOnlyFlag} needs --raw.`)
  const fields = jsonIn(value)
  // A colon separates the parts of a list's name, so a colon within a team's id needs a backslash:
  // the team `a:b` has the list `tasks:a\:b`. In the JSON of a key, that backslash is written
  // twice. If the user forgets it, the entry would go to a list that the app never reads.
  // `adviceFor` detects that mistake by reading the team. This client may be forbidden to do so,
  // and then the check is skipped.
  const advice = await adviceFor(access, list).catch(() => undefined)
  if (advice !== undefined) throw usageError(`${advice} A key has two. Nothing was written.`)
  const format = new EntryFormat(options, await access.status(), name)
  const read = await access.get(key, getOptions(invocation, terminal))
  const siblings = baseSiblings(request, format, read.siblings)
  const before = format.read(siblings).value
  const after = format.completed(fields, before)
  // Unreadable siblings are replaced even if the edit itself changes nothing.
  const dropsSiblings = siblings.length < read.siblings.length
  const bytes = format.edit(siblings, after) ?? (dropsSiblings ? format.merge(siblings) : undefined)
  // The edit keeps the entry's expiry. `keptExpiryMs` is 0 if it has none.
  const expiresAt = keptExpiryMs(siblings) || undefined
  const result =
    bytes &&
    (await access.put(key, read.context, bytes, { ...putOptions(invocation, terminal), expiresAt }))
  if (invocation.switch('json')) {
    const written = result && { ...result, context: toBase64Url(result.context) }
    const report = { key: keyText(key), changed: bytes !== undefined, before, value: after }
    await terminal.print(printableJson({ ...report, ...written }, 2))
  } else if (result === undefined) terminal.note(`${keyText(key)} has this value already`)
  else {
    const done = before === undefined ? 'added' : 'edited'
    terminal.note(`${done} ${keyText(key)}: ${differenceText(before, after)}`)
    if (!result.durable) terminal.note(notDurable)
  }
  return true
}

function jsonIn(bytes: Uint8Array): unknown {
  const text = textIn(bytes, 'The value', 'ERR_USAGE')
  const parsed = parseJson(text)
  if ('value' in parsed) return parsed.value
  throw usageError(
    `The value of an entry is JSON, but at ${placeOf(text, parsed.offset)}: ${parsed.why}. Nothing was written.`
  )
}

/**
 * Returns the siblings on which the edit builds. With --resolve it leaves out those that the app
 * cannot read, so the edit replaces them, which fixes a corrupt entry.
 */
function baseSiblings(
  { invocation, key }: PutRequest,
  format: EntryFormat,
  all: Siblings
): Siblings {
  const { error } = format.read(all)
  if (error === undefined) return all
  if (invocation.switch('resolve'))
    return all.filter(sibling => format.read([sibling]).error === undefined)
  throw new StoreError(
    'ERR_CONFLICT',
    `${keyText(key)} has a value that the model cannot read: ${error.message} Nothing was written. Look at it with \`dynamesh get\`, and replace it with --resolve.`,
    { cause: error }
  )
}
