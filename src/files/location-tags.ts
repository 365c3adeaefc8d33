/**
 * Overwrites the position in the two kinds of metadata that all formats of pictures share: Exif,
 * which is binary, and XMP, which is XML. A JPEG keeps them in *segments* of up to 64 KiB.
 */
import { chunkBytes } from './chunks.ts'
import { latin1, viewOf, type Span } from './patched-blob.ts'

/** The marker `FF E1`, and then the segment's length, which counts itself but not the marker. */
const headerBytes = 4
export const segmentBytesMax: number = 2 + 0xffff
/** One more byte follows, which is usually 0. */
const exifSignature = 'Exif\0'
const exifHeaderBytes = 6
/** The signatures of XMP, and of the segments in which a long XMP goes on, both begin like this. */
const xmpSignature = 'http://ns.adobe.com/x'

/** Yields the content of each segment of Exif or XMP that begins in this chunk. */
export function* segmentsIn(chunk: Uint8Array, start: number): Generator<Span> {
  for (let at = chunk.indexOf(0xff, start); at >= 0 && at < chunkBytes;) {
    let next = at + 1
    if (chunk[at + 1] === 0xe1) {
      // A file may be cut off inside a segment, behind its position.
      const length = (chunk[at + 2] ?? 0) * 256 + (chunk[at + 3] ?? 0)
      const end = Math.min(at + 2 + length, chunk.length)
      if (kindOf(chunk.subarray(at + headerBytes, end)) !== undefined) {
        yield [at + headerBytes, end]
        next = end
      }
    }
    at = chunk.indexOf(0xff, next)
  }
}

function kindOf(segment: Uint8Array): 'exif' | 'xmp' | undefined {
  const head = latin1(segment.subarray(0, xmpSignature.length))
  if (head.startsWith(exifSignature)) return 'exif'
  return head === xmpSignature ? 'xmp' : undefined
}

/**
 * Overwrites the position in a block of Exif or XMP, with zeros or with spaces. The block may begin
 * with the signature of a JPEG's segment, which some programs also write into other formats.
 */
export function blankPosition(block: Uint8Array, isThumbnails = false): void {
  const kind = kindOf(block)
  const content = kind === 'exif' ? block.subarray(exifHeaderBytes) : block
  // Exif can hold XMP too.
  const inXmp = positionInXmp(content)
  const inExif = positionInExif(content)
  for (const [start, end] of inXmp) content.fill(0x20, start, end)
  for (const [start, end] of inExif) content.fill(0, start, end)
  // Exif can hold a thumbnail, which is a JPEG with segments of its own.
  if (kind !== 'xmp' && !isThumbnails)
    for (const [from, to] of segmentsIn(content, 0)) blankPosition(content.subarray(from, to), true)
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
const propertyName = String.raw`(?!xmlns:)(?:[\w.-]{1,64}:)?(?:gps\w*|(?:decimal)?(?:latitude|longitude))`
/** XMP may write a property as an attribute or as an element. */
const POSITION = new RegExp(
  String.raw`\s${propertyName}\s*=\s*(?:"[^"<]*"|'[^'<]*')|<(${propertyName})(?:\s[^<>]*)?(?<!/)>[^]{0,512}?</\1\s*>`,
  'gi'
)

function positionInXmp(xmp: Uint8Array): Span[] {
  return Array.from(latin1(xmp).matchAll(POSITION), ({ index, 0: found }) => [
    index,
    index + found.length
  ])
}
