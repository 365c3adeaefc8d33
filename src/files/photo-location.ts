/**
 * Removes the GPS position from a photo or a video. A camera records where each was taken, so Ada's
 * photo of her cat would give her home address to everybody who may see it.
 *
 * The position is overwritten in place. So the picture is not encoded again, and the file keeps its
 * size, its inner offsets and its orientation. A part that cannot be parsed stays as it is.
 */
import { chunkBytes } from './chunks.ts'
import { blankBoxes } from './location-boxes.ts'
import { blankPng } from './location-png.ts'
import { blankPosition, segmentBytesMax, segmentsIn, type Segment } from './location-tags.ts'
import { latin1, PatchedBlob, viewOf } from './patched-blob.ts'

/** Returns `blob` itself if it has another format, or no position that can be read. */
export async function withoutLocation(blob: Blob): Promise<Blob> {
  const file = new PatchedBlob(blob)
  const head = latin1(await file.read([0, 12]))
  if (head.startsWith('\xff\xd8\xff')) await searchPhoto(file)
  else if (head.startsWith('PNG\r\n', 1)) await blankPng(file)
  else if (/^RIFF.{4}WEBP/s.test(head)) await blankWebp(file)
  // An old QuickTime file has no `ftyp`.
  else if (/^.{4}(?:ftyp|moov|mdat|wide)/s.test(head) && (await blankBoxes(file, 0)).isPhoto)
    await searchPhoto(file)
  return file.result()
}

/**
 * Searches the whole of a photo, because a phone appends further files with metadata of their own:
 * JPEGs, such as a preview, and the MP4 of a motion photo. Each maker has its own way to point to
 * them. A JPEG's compressed data never contains a segment's marker.
 */
async function searchPhoto(file: PatchedBlob): Promise<void> {
  const { blob } = file
  // Long metadata goes on in the next segments, and the cut may be in the middle of a position.
  const parts: Segment[] = []
  const blankParts = (): Promise<void> => {
    const inOrder = parts.splice(0).toSorted((a, b) => a.rank - b.rank)
    return file.edit(
      inOrder.map(({ metadata }) => metadata),
      blankPosition
    )
  }
  for (let start = 0; start < blob.size; start += chunkBytes) {
    // Chunks overlap, so that each has the whole of every segment that begins in it.
    const part = blob.slice(start, start + chunkBytes + segmentBytesMax)
    const chunk = new Uint8Array(await part.arrayBuffer())
    const searchedTo = parts.at(-1)?.metadata[1] ?? 0
    for (const segment of segmentsIn(chunk, Math.max(0, searchedTo - start), start)) {
      const last = parts.at(-1)
      const follows = last?.kind === segment.kind && last.metadata[1] === segment.start
      if (!follows || !segment.continues || parts.length === partsMax) await blankParts()
      parts.push(segment)
    }
    for (const at of clipsIn(chunk)) if (start + at > 0) await blankBoxes(file, start + at)
  }
  await blankParts()
}

/** These are up to 16 MiB. */
const partsMax = 256

/** Yields the offset of each MP4 that begins in this chunk. Its first box is a short `ftyp`. */
function* clipsIn(chunk: Uint8Array): Generator<number> {
  const view = viewOf(chunk)
  const end = Math.min(chunkBytes + 4, chunk.length - 3)
  for (let at = chunk.indexOf(0x66, 4); at >= 0 && at < end; at = chunk.indexOf(0x66, at + 1))
    if (view.getUint32(at) === ftyp && view.getUint32(at - 4) < 256) yield at - 4
}

const ftyp = 0x66747970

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
