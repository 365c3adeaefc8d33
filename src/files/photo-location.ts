/**
 * Removes the GPS position from a photo or a video. A camera records where each was taken, so Ada's
 * photo of her cat would give her home address to everybody who may see it.
 *
 * The position is overwritten in place. So the picture is not encoded again, and the file keeps its
 * size, its inner offsets and its orientation. A part that cannot be parsed stays as it is.
 */
import { chunkBytes } from './chunks.ts'
import { blankBoxes } from './location-boxes.ts'
import { blankPosition, segmentBytesMax, segmentsIn } from './location-tags.ts'
import { latin1, PatchedBlob, viewOf } from './patched-blob.ts'

/** Returns `blob` itself if it has another format, or no position that can be read. */
export async function withoutLocation(blob: Blob): Promise<Blob> {
  const file = new PatchedBlob(blob)
  const head = latin1(await file.read([0, 12]))
  if (head.startsWith('\xff\xd8\xff')) await searchPhoto(file, 'jpeg')
  else if (head.startsWith('PNG\r\n', 1)) await blankPng(file)
  else if (/^RIFF.{4}WEBP/s.test(head)) await blankWebp(file)
  // An old QuickTime file has no `ftyp`.
  else if (/^.{4}(?:ftyp|moov|mdat|wide)/s.test(head) && (await blankBoxes(file, 0)).isPhoto)
    await searchPhoto(file, 'heif')
  return file.result()
}

/**
 * Searches the whole of a photo, because a phone appends further files with metadata of their own:
 * JPEGs, such as a preview, and the MP4 of a motion photo. Each maker has its own way to point to
 * them. A JPEG's compressed data never contains a segment's marker.
 */
async function searchPhoto(file: PatchedBlob, format: 'jpeg' | 'heif'): Promise<void> {
  const { blob } = file
  let searchedTo = 0
  for (let start = 0; start < blob.size; start += chunkBytes) {
    // Chunks overlap, so that each has the whole of every segment that begins in it.
    const part = blob.slice(start, start + chunkBytes + segmentBytesMax)
    const chunk = new Uint8Array(await part.arrayBuffer())
    if (format === 'jpeg')
      for (const [from, to] of segmentsIn(chunk, Math.max(0, searchedTo - start))) {
        const segment = chunk.slice(from, to)
        blankPosition(segment)
        file.patch(start + from, chunk.subarray(from, to), segment)
        searchedTo = start + to
      }
    for (const at of clipsIn(chunk)) if (start + at > 0) await blankBoxes(file, start + at)
  }
}

/** Yields the offset of each MP4 that begins in this chunk. Its first box is a short `ftyp`. */
function* clipsIn(chunk: Uint8Array): Generator<number> {
  const view = viewOf(chunk)
  const end = Math.min(chunkBytes + 4, chunk.length - 3)
  for (let at = chunk.indexOf(0x66, 4); at >= 0 && at < end; at = chunk.indexOf(0x66, at + 1))
    if (view.getUint32(at) === ftyp && view.getUint32(at - 4) < 256) yield at - 4
}

const ftyp = 0x66747970

/** A PNG's chunk has a length, a type, its content, and a checksum of the type and the content. */
async function blankPng(file: PatchedBlob): Promise<void> {
  for (let at = 8; ;) {
    const head = await file.read([at, at + 32])
    if (head.length < 12) return
    const end = at + 12 + viewOf(head).getUint32(0)
    // The second zero says that the XMP is not compressed.
    const name = latin1(head.subarray(4))
    if (name.startsWith('eXIf') || name.startsWith('iTXtXML:com.adobe.xmp\0\0'))
      await file.edit([[at + 4, end]], chunk => {
        const checked = chunk.subarray(0, -4)
        // A wrong checksum may come from a damaged length, so the bytes may be the picture's.
        if (viewOf(chunk).getUint32(checked.length) !== crc32(checked)) return
        blankPosition(checked.subarray(4))
        viewOf(chunk).setUint32(checked.length, crc32(checked))
      })
    at = end
  }
}

function crc32(bytes: Uint8Array): number {
  let crc = ~0
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (0xedb88320 & -(crc & 1))
  }
  return ~crc >>> 0
}

/** A WebP's chunk has a type, a length, and its content, which is padded to an even length. */
async function blankWebp(file: PatchedBlob): Promise<void> {
  for (let at = 12; ;) {
    const head = await file.read([at, at + 8])
    if (head.length < 8) return
    const end = at + 8 + viewOf(head).getUint32(4, true)
    if (/^(?:EXIF|XMP)/.test(latin1(head))) await file.edit([[at + 8, end]], blankPosition)
    at = end + (end % 2)
  }
}
