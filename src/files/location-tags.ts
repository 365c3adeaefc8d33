/**
 * Overwrites the position in the two kinds of metadata that all formats of pictures share: Exif,
 * which is binary, and XMP, which is XML. A JPEG keeps them in *segments* of up to 64 KiB.
 */
import { chunkBytes } from './chunks.ts'
import { latin1, viewOf, type Span } from './patched-blob.ts'

/** A marker such as `FF E1`, and then the segment's length, which counts itself but not the marker. */
const headerBytes = 4
export const segmentBytesMax: number = 2 + 0xffff
/** What a segment begins with, and how many bytes come before its metadata. */
const kinds = {
  // One more byte follows the signature, which is usually 0.
  exif: { signature: 'Exif\0', bytes: 6 },
  xmp: { signature: 'http://ns.adobe.com/xap/', bytes: 29 },
  // The signature is followed by a digest, the length of the whole, and the offset of this part.
  extendedXmp: { signature: 'http://ns.adobe.com/xmp/', bytes: 75 },
  photoshop: { signature: 'Photoshop 3.0\0', bytes: 14 }
} as const
type Kind = (typeof kinds)[keyof typeof kinds]

export interface Segment {
  readonly kind: Kind
  readonly start: number
  readonly metadata: Span
  /** True if it may have the rest of the segment before it. */
  readonly continues: boolean
  /** Its place among the parts of extended XMP, which may come in any order. */
  readonly rank: number
}

/** Yields each segment of metadata that begins in this chunk, with `base` added to its offsets. */
export function* segmentsIn(chunk: Uint8Array, start = 0, base = 0): Generator<Segment> {
  for (let at = chunk.indexOf(0xff, start); at >= 0 && at < chunkBytes;) {
    let next = at + 1
    if (chunk[at + 1] === 0xe1 || chunk[at + 1] === 0xed) {
      // A file may be cut off inside a segment, behind its position.
      const length = (chunk[at + 2] ?? 0) * 256 + (chunk[at + 3] ?? 0)
      const end = Math.min(at + 2 + length, chunk.length)
      const kind = kindOf(chunk.subarray(at + headerBytes, end))
      if (kind !== undefined) {
        const from = at + headerBytes + kind.bytes
        const head = latin1(chunk.subarray(from, from + 4))
        yield {
          kind,
          start: base + at,
          metadata: [base + from, base + end],
          continues: kind === kinds.exif ? !/^(?:II\*\0|MM\0\*)/.test(head) : kind !== kinds.xmp,
          rank: kind === kinds.extendedXmp ? viewOf(chunk).getUint32(from - 4) : 0
        }
        next = end
      }
    }
    at = chunk.indexOf(0xff, next)
  }
}

function kindOf(segment: Uint8Array): Kind | undefined {
  const head = latin1(segment.subarray(0, 32))
  return Object.values(kinds).find(
    ({ signature, bytes }) => head.startsWith(signature) && segment.length > bytes
  )
}

/**
 * Overwrites the position in a block of Exif, XMP or Photoshop's resources, with zeros or with spaces.
 * The block may begin with the signature of a JPEG's segment, which some programs also write into
 * other formats.
 */
export function blankPosition(block: Uint8Array): void {
  const content = kindOf(block) === kinds.exif ? block.subarray(kinds.exif.bytes) : block
  blankTags(content)
  // Exif can hold a thumbnail, and the XMP of a portrait has the photo without its blur, in Base64.
  blankJpegsIn(content)
  for (const { index, 0: text } of latin1(content).matchAll(JPEG_IN_BASE64)) {
    const jpeg = Uint8Array.from(atob(text), letter => letter.charCodeAt(0))
    blankJpegsIn(jpeg)
    const letters = Array.from(jpeg, byte => String.fromCharCode(byte)).join('')
    new TextEncoder().encodeInto(btoa(letters), content.subarray(index))
  }
}

/** The first 192 KiB, which have the metadata. */
const JPEG_IN_BASE64 = /(?<=["'>])\/9j\/(?:[A-Za-z\d+/]{4}){0,65535}/g

/** Overwrites the position of each JPEG that lies somewhere in these bytes. */
export function blankJpegsIn(bytes: Uint8Array): void {
  for (const { metadata } of segmentsIn(bytes)) blankTags(bytes.subarray(...metadata))
}

/** The id of Photoshop's resource with Exif, and an empty name. Its length follows. */
const exifResource = '8BIM\x04\x22\0\0'

function blankTags(block: Uint8Array): void {
  const text = latin1(block)
  const tiffs = [block]
  const copyAt = text.indexOf(exifResource) + 12
  if (copyAt >= 12 && copyAt < block.length)
    tiffs.push(block.subarray(copyAt, copyAt + viewOf(block).getUint32(copyAt - 4)))
  for (const tiff of tiffs) for (const span of positionInExif(tiff)) tiff.fill(0, ...span)
  // Exif can hold XMP too.
  for (const { index, 0: found } of text.matchAll(POSITION))
    block.fill(0x20, index, index + found.length)
}

const entryBytes = 12
const gpsDirectoryTag = 0x8825
const gpsTagMax = 0x1f
/** The size of one value, by the number of its type. */
const bytesOfType = [0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8]

/**
 * Exif has the format of TIFF. A *directory* is a count, and then that many entries. An entry has a
 * tag, a type, a number of values, and either four bytes of values or the offset of more. An entry
 * of the first directory points to the GPS directory, which is a valid empty one once it is zeroed.
 */
function positionInExif(tiff: Uint8Array): Span[] {
  const byteOrder = latin1(tiff.subarray(0, 2))
  if (tiff.length < 8 || (byteOrder !== 'II' && byteOrder !== 'MM')) return []
  const view = viewOf(tiff)
  const uint16 = (at: number): number => view.getUint16(at, byteOrder === 'II')
  const uint32 = (at: number): number => view.getUint32(at, byteOrder === 'II')
  /** The offsets of a directory's entries. A directory that leaves the block has none. */
  const entriesAt = (at: number): number[] => {
    const count = at + 2 <= tiff.length ? uint16(at) : 0
    if (at + 2 + count * entryBytes > tiff.length) return []
    return Array.from({ length: count }, (_, index) => at + 2 + index * entryBytes)
  }
  const firstAt = uint32(4)
  const first = entriesAt(firstAt)
  const pointer = first.find(entry => uint16(entry) === gpsDirectoryTag)
  if (pointer === undefined) return []
  const gpsAt = uint32(pointer + 8)
  const entries = entriesAt(gpsAt)
  // A damaged pointer leads to other data, which must stay.
  if (!entries.some(entry => uint16(entry) <= gpsTagMax)) return []
  const values = entries.flatMap((entry): Span[] => {
    const bytes = (bytesOfType[uint16(entry + 2)] ?? 0) * uint32(entry + 4)
    return bytes > 4 ? [[uint32(entry + 8), uint32(entry + 8) + bytes]] : []
  })
  const directory: Span = [gpsAt, gpsAt + 2 + entries.length * entryBytes]
  // A damaged offset must not cost the header or the first directory, which has the orientation.
  const firstEnd = firstAt + 2 + first.length * entryBytes
  return [directory, ...values].filter(
    ([start, end]) => start >= 8 && end <= tiff.length && (end <= firstAt || start >= firstEnd)
  )
}

/** Such as `exif:GPSLatitude`, a drone's `drone-dji:Latitude`, or `dwc:decimalLatitude`. */
const propertyName = String.raw`(?!xmlns:)(?:[\w.-]{1,64}:)?(?:gps\w*|(?:decimal|verbatim)?(?:latitude|longitude)|verbatimCoordinates)`
export const POSITION_NAME: RegExp = new RegExp(`^${propertyName}$`, 'i')
/** XMP may write a property as an attribute or as an element. */
const POSITION = new RegExp(
  String.raw`\s${propertyName}\s*=\s*(?:"[^"<]*"|'[^'<]*')|<(${propertyName})(?:\s[^<>]*)?(?<!/)>[^]{0,512}?</\1\s*>`,
  'gi'
)
