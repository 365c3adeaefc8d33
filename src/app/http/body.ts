/**
 * Reads and parses the body of an HTTP write. It must arrive whole, within the size limit of a
 * value, and in time. A body that was cut short must never be stored.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { jsonDepthMax, valueBytesMax } from '../../dynamo/core/limits.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { smallBytesMax, type Admission } from './request-limiter.ts'
import { HttpError } from './failures.ts'
import { faultsIn, placeOf, type JsonFault } from '../runtime/json-faults.ts'

/**
 * For a large body, `hold` is told how many bytes to reserve of the user's memory limit, and throws
 * if that is reached. It sets the request's total, so repeating it for each chunk reserves no more.
 */
export async function readBody(
  request: Request,
  timeoutMs: number,
  hold: Admission['hold']
): Promise<Uint8Array> {
  const announced = request.headers.get('content-length')
  if (Number(announced) > valueBytesMax) throw tooLarge()
  if (request.bodyUsed) throw readBefore()
  const onLarge = (): void => hold(Number(announced) || valueBytesMax)
  const body =
    request.body === null
      ? new Uint8Array()
      : await readAll(request.body.getReader(), timeoutMs, onLarge)
  if (announced !== null && Number(announced) !== body.length) throw truncatedError()
  return body
}

/**
 * Parses a body as JSON. Throws, with the line and the column, if it is malformed, or if parsing
 * would change it, as by rounding a number.
 */
export function jsonOf(body: Uint8Array): unknown {
  // Windows programs put a byte order mark before the text.
  const text = textOf(body)?.replace(/^\uFEFF/, '')
  if (text === undefined)
    throw new HttpError(
      400,
      'ERR_VALUE_TYPE',
      `The body is not JSON: it is not UTF-8 at ${placeOfBadByte(body)}.`
    )
  for (const fault of faultsIn(text)) throw refusalOf(fault, placeOf(text, fault.offset))
  return JSON.parse(text)
}

function refusalOf(fault: JsonFault, place: string): StoreError {
  if (fault.kind === 'syntax')
    return new HttpError(400, 'ERR_VALUE_TYPE', `The body is not JSON. At ${place}: ${fault.why}.`)
  if (fault.kind === 'depth')
    return new StoreError(
      'ERR_VALUE_TOO_DEEP',
      `The body is nested deeper than ${jsonDepthMax} levels at ${place}.`
    )
  const shown = fault.digits.length > 64 ? `${fault.digits.slice(0, 64)}…` : fault.digits
  const why =
    `The number ${shown} at ${place} would become ${Number(fault.digits)}, ` +
    'so nothing was written.'
  return new StoreError('ERR_VALUE_NOT_SERIALIZABLE', `${why} Send it as a text, in double quotes.`)
}

/**
 * Finds the line and column of the first byte that is not valid UTF-8. A lenient decoder puts
 * U+FFFD in its place. So the body is decoded and encoded again, and the first difference from the
 * original shows the place.
 */
function placeOfBadByte(body: Uint8Array): string {
  // `ignoreBOM` keeps a byte order mark in the text, so that the offsets match the body's.
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
  const sameBytes = utf8(decoder.decode(body)).findIndex((byte, index) => byte !== body[index])
  // With `stream`, an unfinished character at the end is left out, and does not become U+FFFD.
  const before = decoder.decode(body.subarray(0, sameBytes), { stream: true })
  return placeOf(before, before.length)
}

/** The error for a body that other code, such as a body parser, has already consumed. */
export function readBefore(): StoreError {
  return new StoreError(
    'ERR_INTERNAL',
    'Something has read the body of the request before dynamesh/http. ' +
      'Mount it before any body parser.'
  )
}

async function readAll(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  timeoutMs: number,
  onLarge: () => void
): Promise<Uint8Array> {
  const giveUp = (): void => void reader.cancel().catch(() => {})
  let hasTimedOut = false
  const timer = setTimeout(() => {
    hasTimedOut = true
    giveUp()
  }, timeoutMs)
  // The chunks are copied into one buffer, which at least doubles when it is full. An array of
  // chunks would cost an object for each byte if a client sent one byte at a time.
  let buffer: Uint8Array = new Uint8Array()
  let bytes = 0
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      bytes += part.value.length
      if (bytes > valueBytesMax) throw tooLarge()
      if (bytes > smallBytesMax) onLarge()
      if (bytes > buffer.length) buffer = concatBytes(buffer, new Uint8Array(bytes))
      buffer.set(part.value, bytes - part.value.length)
    }
  } catch (error) {
    giveUp()
    throw error instanceof StoreError ? error : truncatedError()
  } finally {
    clearTimeout(timer)
  }
  if (hasTimedOut)
    throw new HttpError(
      408,
      'ERR_ABORTED',
      `The body did not arrive within ${timeoutMs} ms. Nothing was written.`
    )
  return buffer.subarray(0, bytes)
}

function tooLarge(): StoreError {
  return new StoreError(
    'ERR_VALUE_TOO_LARGE',
    `The body has more than ${valueBytesMax} bytes, which is the most that a value may have.`
  )
}

function truncatedError(): StoreError {
  return new HttpError(400, 'ERR_ABORTED', 'The body did not arrive whole. Nothing was written.')
}
