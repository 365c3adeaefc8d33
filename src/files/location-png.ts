/**
 * Overwrites the position in a PNG. A *chunk* has a length, a type, its content, and a checksum of
 * the type and the content. Besides the chunk for Exif, there are *texts*, each with a keyword, which
 * may be compressed. GIMP and ImageMagick keep Exif and XMP there, as a *raw profile* in hexadecimal.
 */
import { toHex } from '../dynamo/core/bytes/bytes.ts'
import { blankPosition, POSITION_NAME } from './location-tags.ts'
import { latin1, viewOf, type PatchedBlob } from './patched-blob.ts'

type Bytes = Uint8Array<ArrayBuffer>

/** The length, the type and the checksum. */
const frameBytes = 12
/** The texts of one file are unpacked up to this size, since a few kB can unpack to a GB. */
const unpackedBytesMax = 16 * 2 ** 20
const METADATA_KEYWORD = /^(?:XML:com\.adobe\.xmp|Raw profile type (?:exif|app1|xmp|8bim|iptc))$/i

export async function blankPng(file: PatchedBlob): Promise<void> {
  const budget = { bytesLeft: unpackedBytesMax }
  for (let at = 8, end = at; ; at = end) {
    const head = await file.read([at, at + 48])
    if (head.length < frameBytes) return
    end = at + frameBytes + viewOf(head).getUint32(0)
    const type = latin1(head.subarray(4, 8))
    const [keyword = ''] = /^[tzi][ET]Xt$/.test(type) ? latin1(head.subarray(8)).split('\0') : []
    // ImageMagick also writes each tag as a text of its own, such as `exif:GPSLatitude`.
    const isPosition = POSITION_NAME.test(keyword)
    if (type !== 'eXIf' && !isPosition && !METADATA_KEYWORD.test(keyword)) continue
    const chunk = await file.read([at, end])
    if (chunk.length !== end - at) return
    const checked = chunk.slice(4, -4)
    // A wrong checksum may come from a damaged length, so the bytes may be the picture's.
    if (viewOf(chunk).getUint32(chunk.length - 4) !== crc32(checked)) continue
    if (type === 'eXIf') blankPosition(checked.subarray(4))
    const kept = isPosition ? undefined : keyword ? await blankText(checked, budget) : checked
    file.patch(at, chunk, chunksOf(chunk.length, kept))
  }
}

/** Returns a text's type and content without the position, or nothing if the whole text must go. */
async function blankText(chunk: Bytes, budget: { bytesLeft: number }): Promise<Bytes | undefined> {
  const name = latin1(chunk.subarray(0, 48))
  const afterKeyword = chunk.indexOf(0, 4) + 1
  const isPacked = name.startsWith('z') || (name.startsWith('i') && chunk[afterKeyword] === 1)
  // An `iTXt` has two bytes on its compression, a language, and a translation of the keyword.
  const textAt = name.startsWith('i')
    ? chunk.indexOf(0, chunk.indexOf(0, afterKeyword + 2) + 1) + 1
    : afterKeyword + Number(isPacked)
  const blank = name.startsWith('XML', 4) ? blankPosition : blankProfile
  if (!isPacked) {
    blank(chunk.subarray(textAt))
    return chunk
  }
  const { bytes, isWhole } = await unpack(chunk.subarray(textAt), budget)
  const text = bytes.slice()
  blank(text)
  if (text.every((byte, at) => byte === bytes[at])) return chunk
  if (!isWhole) return undefined
  const packed = new Blob([text]).stream().pipeThrough(new CompressionStream('deflate'))
  return joined([chunk.subarray(0, textAt), await new Response(packed).blob()])
}

/** A raw profile has an empty line, a line with its type, one with its length, and then its digits. */
function blankProfile(profile: Uint8Array): void {
  const text = latin1(profile)
  const digitsAt = /^\n[^\n]*\n *\d+\n/.exec(text)?.[0].length ?? text.length
  const digits = text.slice(digitsAt).replaceAll(/[^\da-f]/gi, '')
  const original = new Uint8Array(digits.length >> 1).map((_, at) =>
    Number.parseInt(digits.slice(2 * at, 2 * at + 2), 16)
  )
  const bytes = original.slice()
  blankPosition(bytes)
  if (bytes.every((byte, at) => byte === original[at])) return
  const blanked = toHex(bytes)
  for (let at = digitsAt, count = 0; count < blanked.length; at++)
    if (text[at] === digits[count]) profile[at] = blanked.charCodeAt(count++)
}

/** Of a text that is damaged or too long, this gives the beginning. */
async function unpack(
  packed: Bytes,
  budget: { bytesLeft: number }
): Promise<{ bytes: Bytes; isWhole: boolean }> {
  // A stream may unpack all of one input at once, so each input is small.
  let fed = 0
  const source = new ReadableStream<Bytes>({
    pull: input =>
      fed < packed.length ? input.enqueue(packed.subarray(fed, (fed += 4096))) : input.close()
  })
  const reader = source.pipeThrough(new DecompressionStream('deflate')).getReader()
  const parts: Bytes[] = []
  while (budget.bytesLeft > 0) {
    const read = await reader.read().catch(() => undefined)
    if (read?.value === undefined)
      return { bytes: await joined(parts), isWhole: read !== undefined }
    parts.push(read.value)
    budget.bytesLeft -= read.value.length
  }
  await reader.cancel().catch(() => undefined)
  return { bytes: await joined(parts), isWhole: false }
}

const joined = async (parts: (Bytes | Blob)[]): Promise<Bytes> =>
  new Uint8Array(await new Blob(parts).arrayBuffer())

/**
 * Fills `length` bytes with the chunk that has this type and content, if it fits. The rest becomes a
 * chunk of zeros, whose type tells readers to skip it.
 */
function chunksOf(length: number, checked?: Bytes): Bytes {
  const chunks = new Uint8Array(length)
  const write = (start: number, end: number, head: Uint8Array): void => {
    chunks.set(head, start + 4)
    viewOf(chunks).setUint32(start, end - start - frameBytes)
    viewOf(chunks).setUint32(end - 4, crc32(chunks.subarray(start + 4, end - 4)))
  }
  const end = (checked?.length ?? length) + 8
  const fits = checked !== undefined && (end === length || end + frameBytes <= length)
  if (fits) write(0, end, checked)
  if (!fits || end < length) write(fits ? end : 0, length, new TextEncoder().encode('frEe'))
  return chunks
}

function crc32(bytes: Uint8Array): number {
  let crc = ~0
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (0xedb88320 & -(crc & 1))
  }
  return ~crc >>> 0
}
