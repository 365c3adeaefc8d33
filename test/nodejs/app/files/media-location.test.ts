/**
 * Pictures other than JPEG, and videos, lose their position too. Each file in `located/` is a grey
 * square from FFmpeg or libheif. The pictures have a position in Exif and in XMP, from ExifTool.
 * `android.mp4` ends with its `moov`, which has `loci` and two `©xyz`, and it has XMP. `apple.mov`
 * has Apple's keys and XMP, and `keys.mp4` has the key that FFmpeg writes.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { chunkBytes } from '../../../../src/files/chunks.ts'
import { withoutLocation } from '../../../../src/files/photo-location.ts'
import { bytesOf, sent, serve } from './file-server.ts'

const fixture = (name: string) => readFileSync(join(import.meta.dirname, 'located', name))
const blanked = async (...parts: Buffer<ArrayBuffer>[]) =>
  bytesOf(await withoutLocation(new Blob(parts)))

function boxOf(type: string, ...content: Buffer[]): Buffer<ArrayBuffer> {
  const box = Buffer.concat([Buffer.from(`size${type}`), ...content])
  box.writeUInt32BE(box.length)
  return box
}

/** The latitude, as each format writes it. */
const exif = Buffer.from('000000300000000100000033', 'hex')
const xmp = '48,51.498N'
const iso6709 = '+48.8583+'
const loci = Buffer.from('0030dbb9', 'hex')
const positions = {
  'photo.heic': [exif, xmp],
  'photo.avif': [exif, xmp],
  'photo.png': [exif, xmp],
  'photo.webp': [exif, xmp],
  'android.mp4': [iso6709, loci, xmp],
  'apple.mov': [iso6709, 'Home', xmp],
  'keys.mp4': [iso6709, loci]
}
const names = Object.keys(positions)

test.each(Object.entries(positions))('a reader gets %s without its position', async (name, has) => {
  const { open } = await serve()
  const [ada, ben] = [await open('ada'), await open('ben')]
  const original = fixture(name)
  const file = await ada.add('board:1', new Blob([original]))
  const exact = await ada.add('board:1', new Blob([original]), { keepLocation: true })
  await sent(ada)

  const read = await bytesOf(await ben.get(file))
  expect(has.filter(part => !original.includes(part))).toEqual([])
  expect(has.filter(part => read.includes(part))).toEqual([])
  expect(read.includes('Camera')).toBe(true)
  expect(read).toHaveLength(original.length)
  expect(await bytesOf(await ben.get(exact))).toEqual(original)
})

test('each chunk of a PNG keeps a valid checksum', async () => {
  const png = await blanked(fixture('photo.png'))
  expect(png).not.toEqual(fixture('photo.png'))
  for (let at = 8; at < png.length;) {
    const end = at + 8 + png.readUInt32BE(at)
    expect(png.readUInt32BE(end)).toBe(crc32(png.subarray(at + 4, end)))
    at = end + 4
  }
})

test('the clip of a motion photo loses its position, also where a chunk ends', async () => {
  const [clip, heic] = [fixture('android.mp4'), fixture('photo.heic')]
  const jpeg = fixture('../big-endian.jpg')
  const [cleanClip, cleanHeic] = [await blanked(clip), await blanked(heic)]
  expect(cleanClip).not.toEqual(clip)
  for (const bytesBeforeEnd of [0, 2, 4, 6, 100]) {
    const gap = Buffer.alloc(chunkBytes - jpeg.length - bytesBeforeEnd)
    const expected = Buffer.concat([await blanked(jpeg), gap, cleanClip])
    expect((await blanked(jpeg, gap, clip)).equals(expected)).toBe(true)
  }
  const wrappers = [
    (bytes: Buffer) => Buffer.from(bytes),
    (bytes: Buffer) => boxOf('mpvd', bytes),
    (bytes: Buffer) => boxOf('sefd', Buffer.from('MotionPhoto_Data'), bytes, Buffer.from('SEFT'))
  ]
  for (const wrap of wrappers)
    expect(await blanked(heic, wrap(clip))).toEqual(Buffer.concat([cleanHeic, wrap(cleanClip)]))
})

/** Counts what is read of it. */
class CountedBlob extends Blob {
  reads = 0
  bytesRead = 0

  override slice(start?: number, end?: number): Blob {
    const part = super.slice(start, end)
    const read = part.arrayBuffer.bind(part)
    part.arrayBuffer = () => {
      this.reads++
      this.bytesRead += part.size
      return read()
    }
    return part
  }
}

test('of a video of 5 GiB that ends with its metadata, less than 1 MiB is read', async () => {
  const clip = fixture('android.mp4')
  const moovAt = clip.indexOf('moov') - 4
  const header = Buffer.from('\0\0\0\x01mdat64bitlen')
  header.writeBigUInt64BE(16n + 5n * 2n ** 30n, 8)
  const frame = new Blob([Buffer.alloc(4 * chunkBytes)])
  const frames = Array.from({ length: 1280 }, () => frame)
  const video = new CountedBlob([
    clip.subarray(0, moovAt),
    header,
    ...frames,
    clip.subarray(moovAt)
  ])
  const result = await withoutLocation(video)
  expect(video.bytesRead).toBeLessThan(chunkBytes)
  expect(result.size).toBe(video.size)
  const end = await bytesOf(result.slice(moovAt - clip.length))
  expect(end).toEqual((await blanked(clip)).subarray(moovAt))
  expect(end.includes(iso6709)).toBe(false)
})

test('boxes without end, side by side or in each other, stay as they are', async () => {
  const many = Buffer.alloc(32 * chunkBytes, boxOf('free'))
  const deep = Array.from({ length: 2000 }).reduce<Buffer<ArrayBuffer>>(
    inner => boxOf('moov', inner),
    boxOf('free')
  )
  for (const boxes of [many, deep]) {
    const video = new CountedBlob([boxOf('ftyp'), boxes])
    expect(await withoutLocation(video)).toBe(video)
    expect(video.bytesRead).toBeLessThan(8 * chunkBytes)
  }
})

test.each(names)('no cut or damaged byte of %s fails the call, or moves a byte', async name => {
  const original = fixture(name)
  const clean = await blanked(original)
  /** The picture's first bytes. A HEIF has its metadata in `mdat` too, before the picture. */
  const pictureAt = /heic|avif/.test(name)
    ? original.length - 12
    : original.indexOf(/png/.test(name) ? 'IDAT' : /webp/.test(name) ? 'VP8 ' : 'mdat') + 8
  const pictureOf = (bytes: Buffer) => bytes.subarray(pictureAt, pictureAt + 12)
  expect(pictureOf(clean)).toEqual(pictureOf(original))
  for (let at = 0; at < original.length; at++) {
    const damaged = [0, 0xff].map(byte => Buffer.from(original).fill(byte, at, at + 1))
    for (const bytes of [...damaged, original.subarray(0, at)]) {
      const result = await blanked(bytes)
      expect(result.length === bytes.length && pictureOf(result).equals(pictureOf(bytes))).toBe(
        true
      )
    }
  }
})
