/**
 * Turns the flags of a read or a write into the options of a peer's call, and the typed key and
 * context into bytes.
 */
import { concatBytes, fromBase64Url, fromHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { contextTokenBytesMax } from '../../../dynamo/core/limits.ts'
import type { GetOptions, PutOptions } from '../../../store/api/requests.ts'
import { itemKey, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import { readTextFile } from '../../shell/terminal/text-file.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'

/** The most bytes that are read from `--context-file`. It allows for base64url and white space. */
const contextTextBytesMax: number = 4 * contextTokenBytesMax

const encoder = new TextEncoder()

/** The bytes of the argument KEY. */
export function keyArgument(invocation: Invocation): Uint8Array {
  return typedKey(invocation.argument('KEY') ?? '', 'KEY')
}

/**
 * The bytes of the argument LIST. It may also be typed as `dynamesh top` prints it, `["list",""]`.
 */
export function listArgument(invocation: Invocation): Uint8Array {
  const typed = typedKey(invocation.argument('LIST') ?? '', 'LIST', true)
  // `["list",""]` gives the list's key prefix, which `partsOf` cannot split, because it has no
  // item. So a zero byte is appended as an item. If the item then has more than that byte, the user
  // has typed an item too. A plain name does not split at all, and is the list itself.
  const [list = typed, item] = partsOf(concatBytes(typed, Uint8Array.of(0))) ?? []
  if (item !== undefined && item.length > 1)
    throw usageError('LIST is the name of a list, without an item. `dynamesh get` reads one item.')
  return list
}

/**
 * The bytes of a typed key. It takes the forms that `keyText` prints: plain text, `hex:00ff`, a
 * JSON string, and `["list","item"]`. Text that merely begins like one of those forms, as `[draft]`
 * does, is the key itself. So is `["list",""]`, unless `isPrefix` is true: it then gives the prefix
 * of that list's keys. `what` names the argument in an error.
 */
export function typedKey(text: string, what: string, isPrefix = false): Uint8Array {
  const typed = typedBytes(text, what, 'write it as hex: and hexadecimal digits')
  if (text.startsWith('hex:')) return fromHex(text.slice('hex:'.length)) ?? typed
  const mayBeJson = text.startsWith('"') || text.startsWith('[')
  if (!mayBeJson) return typed
  const parsed = parseJson(text)
  if (typeof parsed === 'string' && parsed.isWellFormed()) return encoder.encode(parsed)
  const [list, item, ...rest] = Array.isArray(parsed) ? (parsed as readonly unknown[]) : []
  const isItem =
    typeof list === 'string' &&
    typeof item === 'string' &&
    rest.length === 0 &&
    list !== '' &&
    (item !== '' || isPrefix)
  return isItem ? itemKey(encoder.encode(list), encoder.encode(item)) : typed
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/**
 * The bytes of a text as it was typed. Node.js decodes invalid UTF-8 in arguments to replacement
 * characters, so different inputs would collide.
 */
export function typedBytes(text: string, what: string, advice: string): Uint8Array {
  if (!/[\uFFFD\p{Cs}]/u.test(text)) return encoder.encode(text)
  throw usageError(
    `${what} has characters that cannot be told apart from bytes that are not UTF-8; ${advice}.`
  )
}

export function getOptions(invocation: Invocation, terminal: Terminal): GetOptions {
  const r = invocation.number('r')
  return { ...requestOptions(invocation, terminal), ...(r === undefined ? {} : { r }) }
}

/** True if the caller has asked for one reply only, so that the peer's own copy is an answer. */
export const acceptsOwnCopy = (invocation: Invocation): boolean => invocation.number('r') === 1

export function putOptions(invocation: Invocation, terminal: Terminal): PutOptions {
  const w = invocation.number('w')
  const requestId = invocation.text('request-id')
  return {
    ...requestOptions(invocation, terminal),
    ...(w === undefined ? {} : { w }),
    ...(requestId === undefined ? {} : { requestId })
  }
}

function requestOptions(invocation: Invocation, terminal: Terminal): GetOptions {
  const timeoutMs = invocation.number('timeout')
  return {
    signal: terminal.interrupted,
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(invocation.switch('strict') ? { sloppy: false } : {})
  }
}

/** The context given by --context or --context-file, or `undefined` when neither is. */
export async function givenContext(
  invocation: Invocation,
  terminal: Terminal
): Promise<Uint8Array | undefined> {
  const text = invocation.text('context')
  const file = invocation.text('context-file')
  if (text !== undefined && file !== undefined)
    throw usageError('--context and --context-file say the same thing; give one of them.')
  if (text !== undefined) return parseContext(text, '--context')
  if (file === undefined) return undefined
  const saved = await readTextFile(terminal, file, contextTextBytesMax, 'ERR_CONTEXT_MALFORMED')
  return parseContext(saved.trim(), `The context in ${file}`)
}

function parseContext(text: string, where: string): Uint8Array {
  const bytes = fromBase64Url(text)
  if (bytes !== undefined && bytes.length > 0) return bytes
  throw new StoreError(
    'ERR_CONTEXT_MALFORMED',
    `${where} is not a context: it takes the base64url text that \`dynamesh get --json\` prints as "context". Nothing was written.`
  )
}
