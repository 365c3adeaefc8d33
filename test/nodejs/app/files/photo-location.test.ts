/**
 * A photo loses its GPS position when it is added. The two JPEGs beside this file are a grey square,
 * to which ExifTool has given an orientation, a rating, and a position in both Exif and XMP. The XMP
 * of the big-endian one has elements, and that of the other has attributes.
 */
import { openAsBlob, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { chunkBytes } from '../../../../src/files/chunks.ts'
import { withoutLocation } from '../../../../src/files/photo-location.ts'
import { bytesOf, sent, serve } from './file-server.ts'

const pathOf = (name: string): string => join(import.meta.dirname, `${name}.jpg`)
const photo = readFileSync(pathOf('big-endian'))
const blanked = async (...parts: Buffer<ArrayBuffer>[]) =>
  bytesOf(await withoutLocation(new Blob(parts)))

/** `latitude` is the degrees and minutes of 48° 51', and `orientation` is an entry with the value 6. */
test.each([
  ['big-endian', '000000300000000100000033', '011200030000000100060000'],
  ['little-endian', '300000000100000033000000', '120103000100000006000000']
])('a reader gets the %s photo without its position', async (name, latitude, orientation) => {
  const { open } = await serve()
  const [ada, ben] = [await open('ada'), await open('ben')]
  const original = readFileSync(pathOf(name))
  const file = await ada.add('board:1', await openAsBlob(pathOf(name)))
  const exact = await ada.add('board:1', new Blob([original]), { keepLocation: true })
  const copy = await ada.copy(exact, 'board:2')
  await sent(ada)

  const read = await bytesOf(await ben.get(file))
  const position = [Buffer.from(latitude, 'hex'), 'Home', '48,51.498N', '2,17.664E']
  expect(position.filter(part => !original.includes(part))).toEqual([])
  expect(position.filter(part => read.includes(part))).toEqual([])
  const picture = original.subarray(original.indexOf('ffdb0043', 'hex'))
  const rest = [Buffer.from(orientation, 'hex'), 'Camera', 'xmp:Rating', picture]
  expect(rest.filter(part => !read.includes(part))).toEqual([])
  expect(read).toHaveLength(original.length)
  for (const kept of [exact, copy]) expect(await bytesOf(await ben.get(kept))).toEqual(original)
})

test('an appended JPEG loses its position too, also where a chunk ends', async () => {
  const clean = await blanked(photo)
  for (const bytesBeforeEnd of [0, 2, 3, 100, 400]) {
    const gap = Buffer.alloc(chunkBytes - photo.length - bytesBeforeEnd)
    const both = await blanked(photo, gap, photo)
    expect(both.equals(Buffer.concat([clean, gap, clean]))).toBe(true)
  }
})

const segmentOf = (...parts: readonly (string | Buffer)[]) => {
  const content = Buffer.concat(parts.map(part => Buffer.from(part)))
  const length = content.length + 2
  return Buffer.concat([Buffer.of(0xff, 0xd8, 0xff, 0xe1, length >> 8, length & 0xff), content])
}

test('the thumbnail inside Exif loses its position, and so does a file that is cut off', async () => {
  const clean = await blanked(photo)
  expect(await blanked(segmentOf('Exif\0\0', photo))).toEqual(segmentOf('Exif\0\0', clean))
  const cutAt = photo.indexOf('2,17.664E') + 60
  expect(await blanked(photo.subarray(0, cutAt))).toEqual(clean.subarray(0, cutAt))
})

test.each([
  '<exif:GPSLatitude rdf:parseType="Resource"><rdf:value>48.858</rdf:value></exif:GPSLatitude>',
  '<exif:GPSLatitude><![CDATA[48.858]]></exif:GPSLatitude>',
  '<GPSLatitude xmlns="http://ns.adobe.com/exif/1.0/">48.858</GPSLatitude>',
  ' dwc:decimalLatitude="48.858"',
  ' dwc:verbatimCoordinates="48.858 2.294"'
])('XMP loses a position that is written as %s', async property => {
  const around = (text: string) => segmentOf('http://ns.adobe.com/xap/1.0/\0<a>', text, '</a>')
  expect(await blanked(around(property))).toEqual(around(' '.repeat(property.length)))
})

test('a file that is no JPEG, or is cut off before its position, stays as it is', async () => {
  const archive = Buffer.concat([Buffer.from('PK'), photo])
  const cuts = [0, 2, 3, 5, 12, 100].map(bytes => photo.subarray(0, bytes))
  for (const bytes of [archive, ...cuts]) expect(await blanked(bytes)).toEqual(bytes)
})

test('no damaged byte of Exif fails the call, or changes the picture', async () => {
  const pictureAt = photo.indexOf('ffdb0043', 'hex')
  for (let at = 0; at < photo.indexOf('http://'); at++)
    for (const byte of [0, 0xff]) {
      const result = await blanked(Buffer.from(photo).fill(byte, at, at + 1))
      expect(result.subarray(pictureAt).equals(photo.subarray(pictureAt))).toBe(true)
    }
})
