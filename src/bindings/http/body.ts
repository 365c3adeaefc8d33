/** Reads the body of a write: whole, within the size of a value, and in time. A body that was cut short must never be stored. */
import { concatBytes } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { valueBytesMax } from '../../core/limits.ts'
import { textOf } from '../../store/runtime/text.ts'
import { Refusal } from './failures.ts'

export async function readBody(request: Request, timeoutMs: number): Promise<Uint8Array> {
  if ((request.headers.get('content-encoding') ?? 'identity') !== 'identity')
    throw new Refusal(415, 'ERR_USAGE', 'A body is stored as it is sent. Send it without Content-Encoding.')
  const announced = request.headers.get('content-length')
  if (Number(announced) > valueBytesMax) throw tooLarge()
  if (request.bodyUsed) throw readBefore()
  const body = request.body === null ? new Uint8Array() : await readAll(request.body.getReader(), timeoutMs)
  if (announced !== null && Number(announced) !== body.length) throw cutShort()
  return body
}

/** The Content-Type is not looked at, because curl and Python send that of a form unless they are told otherwise. */
export function jsonOf(body: Uint8Array): unknown {
  try {
    // Windows programs put a byte order mark before the text.
    return JSON.parse((textOf(body) ?? '').replace(/^\uFEFF/, ''))
  } catch {
    throw new Refusal(400, 'ERR_VALUE_TYPE', 'The body is not JSON in UTF-8. A text needs its double quotes.')
  }
}

export function readBefore(): StoreError {
  return new StoreError('ERR_INTERNAL', 'Something has read the body of the request before dynamesh/http. Mount it before any body parser.')
}

async function readAll(reader: ReadableStreamDefaultReader<Uint8Array>, timeoutMs: number): Promise<Uint8Array> {
  const giveUp = (): void => void reader.cancel().catch(() => {})
  let isLate = false
  const timer = setTimeout(() => {
    isLate = true
    giveUp()
  }, timeoutMs)
  // The parts are not kept, because a client that sends a byte at a time would cost an object for each.
  let [buffer, bytes]: [Uint8Array, number] = [new Uint8Array(), 0]
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      bytes += part.value.length
      if (bytes > valueBytesMax) throw tooLarge()
      if (bytes > buffer.length) buffer = concatBytes(buffer, new Uint8Array(bytes))
      buffer.set(part.value, bytes - part.value.length)
    }
  } catch (error) {
    giveUp()
    throw error instanceof StoreError ? error : cutShort()
  } finally {
    clearTimeout(timer)
  }
  if (isLate) throw new Refusal(408, 'ERR_ABORTED', `The body did not arrive within ${timeoutMs} ms. Nothing was written.`)
  return buffer.subarray(0, bytes)
}

function tooLarge(): StoreError {
  return new StoreError('ERR_VALUE_TOO_LARGE', `The body has more than ${valueBytesMax} bytes, which is the most that a value may have.`)
}

function cutShort(): StoreError {
  return new Refusal(400, 'ERR_ABORTED', 'The body did not arrive whole. Nothing was written.')
}
