/**
 * Overwrites the position in MP4, QuickTime, HEIC and AVIF. Such a file is a tree of *boxes*, each
 * with a length and a type of four letters. Only their headers and the metadata are read.
 */
import { toHex } from '../dynamo/core/bytes/bytes.ts'
import { chunkBytes } from './chunks.ts'
import { blankJpegsIn, blankPosition } from './location-tags.ts'
import { latin1, viewOf, type PatchedBlob, type Span } from './patched-blob.ts'

interface Box {
  readonly type: string
  readonly start: number
  readonly content: Span
}

/** The boxes that can have metadata inside. The longest path is `moov/trak/mdia/udta/meta/ilst`. */
const parentTypes = new Set(['moov', 'trak', 'mdia', 'udta', 'meta', 'ilst'])
const depthMax = 6
/** Android writes `©xyz`, and FFmpeg writes `loci`. */
const positionTypes = new Set(['©xyz', 'loci'])
const xmpUuid = 'be7acfcb97a942e89c71999491e3afac'
/** Such as `com.apple.quicktime.location.ISO6709`, or FFmpeg's `location-eng`. */
const POSITION_KEY = /(?<=^|\.)location(?=$|[.-])/

/** Handles the boxes from `start` on. A photo is a file that has *items*, as a HEIC has. */
export async function blankBoxes(file: PatchedBlob, start: number): Promise<{ isPhoto: boolean }> {
  let isPhoto = false
  const visit = async (boxes: readonly Box[], depth: number, parent = ''): Promise<void> => {
    for (const { type, start: boxStart, content } of boxes) {
      const [from, to] = content
      if (positionTypes.has(type) && depth > 0) {
        // Players skip a box of the type `free`.
        const typeSpan: Span = [boxStart + 4, boxStart + 8]
        await file.edit([typeSpan, content], bytes => bytes.fill(0).set(ascii('free')))
      } else if (type === 'XMP_' || (type === 'uuid' && (await isXmp(file, from)))) {
        await file.edit([content], blankPosition)
      } else if (parentTypes.has(type) && depth < depthMax) {
        // In MP4 a `meta` begins with a version of four zeros, and in QuickTime it does not.
        const hasVersion = type === 'meta' && (await file.read([from, from + 4])).every(isZero)
        const inner = await boxesIn(file, [hasVersion ? from + 4 : from, to])
        if (type === 'meta') {
          await blankKeys(file, inner)
          if (await blankItems(file, inner)) isPhoto = true
        }
        await visit(inner, depth + 1, type)
      } else if (parent === 'udta' || parent === 'ilst') {
        // A video's cover is a JPEG, and so is the thumbnail that a camera puts into a box of its own.
        await file.edit([[from, Math.min(to, from + chunkBytes)]], blankJpegsIn)
      }
    }
  }
  await visit(await boxesIn(file, [start, file.blob.size]), 0)
  return { isPhoto }
}

const isZero = (byte: number): boolean => byte === 0
const ascii = (text: string): Uint8Array => new TextEncoder().encode(text)
const contentOf = (boxes: readonly Box[], wanted: string): Span | undefined =>
  boxes.find(({ type }) => type === wanted)?.content

async function isXmp(file: PatchedBlob, at: number): Promise<boolean> {
  return toHex(await file.read([at, at + 16])) === xmpUuid
}

/** Lists the boxes that lie side by side in a span, up to the first that does not fit into it. */
async function boxesIn(file: PatchedBlob, [from, to]: Span): Promise<Box[]> {
  const boxes: Box[] = []
  for (let start = from; start + 8 <= to;) {
    const head = await file.read([start, start + 16])
    if (head.length < 8) break
    // The length 1 says that one of 64 bits follows, and 0 that the box takes all the rest.
    const length = viewOf(head).getUint32(0)
    const isLong = length === 1 && head.length === 16
    const end = start + (isLong ? Number(viewOf(head).getBigUint64(8)) : length || to - start)
    const contentAt = start + (isLong ? 16 : 8)
    if (end < contentAt || end > to) break
    boxes.push({ type: latin1(head.subarray(4, 8)), start, content: [contentAt, end] })
    start = end
  }
  return boxes
}

/**
 * Apple lists the names of its metadata in `keys`. A box in `ilst` has the number of its key in
 * place of a type, and its values inside. QuickTime allows no `free` there, so the values are
 * zeroed, and the key gets a name of the same length that no player knows.
 */
async function blankKeys(file: PatchedBlob, meta: readonly Box[]): Promise<void> {
  const [keys, list] = [contentOf(meta, 'keys'), contentOf(meta, 'ilst')]
  if (keys === undefined || list === undefined) return
  const numbers = new Set<number>()
  for (const [index, { content }] of (await boxesIn(file, [keys[0] + 8, keys[1]])).entries())
    await file.edit([content], name => {
      const found = POSITION_KEY.exec(latin1(name))
      if (found === null) return
      name.set(ascii('redacted'), found.index)
      numbers.add(index + 1)
    })
  for (const { start, content } of await boxesIn(file, list)) {
    if (!numbers.has(new Fields(await file.read([start + 4, start + 8])).number(4))) continue
    // A value begins with its type and its language.
    for (const value of await boxesIn(file, content))
      if (value.type === 'data') await file.edit([value.content], bytes => bytes.fill(0, 8))
  }
}

/**
 * A HEIC's Exif and XMP are items, as its pictures are. `iinf` has the type of each item, and `iloc`
 * says where its bytes are. Returns false if there are no items.
 */
async function blankItems(file: PatchedBlob, meta: readonly Box[]): Promise<boolean> {
  const [infos, places] = [contentOf(meta, 'iinf'), contentOf(meta, 'iloc')]
  if (infos === undefined || places === undefined) return false
  const [version] = await file.read([infos[0], infos[0] + 1])
  const changes = new Map<number, (bytes: Uint8Array) => void>()
  for (const { content } of await boxesIn(file, [infos[0] + (version === 0 ? 6 : 8), infos[1]])) {
    const bytes = await file.read(content)
    const idBytes = bytes[0] === 3 ? 4 : 2
    const id = new Fields(bytes.subarray(4)).number(idBytes)
    const type = latin1(bytes.subarray(6 + idBytes))
    // An item of Exif begins with the number of bytes that come before the Exif itself.
    if (type.startsWith('Exif'))
      changes.set(id, exif => blankPosition(exif.subarray(4 + new Fields(exif).number(4))))
    else if (type.startsWith('mime') && type.includes('rdf+xml')) changes.set(id, blankPosition)
  }
  for (const { id, spans } of itemsIn(await file.read(places), contentOf(meta, 'idat'))) {
    const change = changes.get(id)
    if (change !== undefined) await file.edit(spans, change)
  }
  return true
}

/** Reads `iloc`. An item is in one or more pieces, either in the file or in the box `idat`. */
function* itemsIn(iloc: Uint8Array, idat?: Span): Generator<{ id: number; spans: Span[] }> {
  const fields = new Fields(iloc)
  const version = fields.number(4) >>> 24
  const sizes = fields.number(2)
  const [offsetBytes, lengthBytes, baseBytes] = [sizes >> 12, (sizes >> 8) & 15, (sizes >> 4) & 15]
  const indexBytes = version === 0 ? 0 : sizes & 15
  const idBytes = version < 2 ? 2 : 4
  // Pieces without a length would take no bytes here, so nothing would bound their number.
  if (lengthBytes === 0 || iloc.length > ilocBytesMax) return
  for (let items = fields.number(idBytes); items > 0 && fields.isWhole; items--) {
    const id = fields.number(idBytes)
    const method = version === 0 ? 0 : fields.number(2) & 15
    const isInOtherFile = fields.number(2) !== 0
    const base = fields.number(baseBytes) + (method === 1 ? (idat?.[0] ?? 0) : 0)
    const spans: Span[] = []
    for (let pieces = fields.number(2); pieces > 0 && fields.isWhole; pieces--) {
      fields.number(indexBytes)
      const start = base + fields.number(offsetBytes)
      spans.push([start, start + fields.number(lengthBytes)])
    }
    if (fields.isWhole && !isInOtherFile && method <= (idat ? 1 : 0)) yield { id, spans }
  }
}

/** This is enough for a picture of 65,000 tiles. */
const ilocBytesMax = 2 ** 20

/** Reads big-endian numbers, one after the other. */
class Fields {
  readonly #bytes: Uint8Array
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** False once a number has reached past the end. */
  get isWhole(): boolean {
    return this.#at <= this.#bytes.length
  }

  number(bytes: number): number {
    const field = this.#bytes.subarray(this.#at, (this.#at += bytes))
    return field.reduce((number, byte) => number * 256 + byte, 0)
  }
}
