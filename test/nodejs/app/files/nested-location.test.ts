/** A position also goes where a program has compressed it, split it, or put it into another picture. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32, deflateSync, inflateSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { withoutLocation } from '../../../../src/files/photo-location.ts'
import { bytesOf } from './file-server.ts'

type Part = string | Buffer
const joined = (...parts: Part[]) =>
  Buffer.concat(parts.map(part => (typeof part === 'string' ? Buffer.from(part, 'latin1') : part)))
const blanked = async (...parts: Part[]) =>
  bytesOf(await withoutLocation(new Blob([joined(...parts)])))
const uint32 = (number: number) => Buffer.from(number.toString(16).padStart(8, '0'), 'hex')
const fixture = (name: string) => readFileSync(join(import.meta.dirname, name))

const photo = fixture('big-endian.jpg')
const cleanPhoto = await blanked(photo)
const exifAt = photo.indexOf('Exif\0\0')
const exifOf = (jpeg: Buffer) =>
  jpeg.subarray(exifAt + 6, exifAt - 2 + photo.readUInt16BE(exifAt - 2))
const [exif, cleanExif] = [exifOf(photo), exifOf(cleanPhoto)]
const property = ' exif:GPSLatitude="48,51.498N"'
const xmpOf = (text: string) => joined(`<rdf:Description xmp:Rating="5"${text}/>`)
const [xmp, cleanXmp] = [xmpOf(property), xmpOf(' '.repeat(property.length))]

function segmentOf(marker: string, ...parts: Part[]): Buffer {
  const content = joined(...parts)
  return joined('\xff', marker, uint32(content.length + 2).subarray(2), content)
}

const extensionOf = (whole: Buffer, from: number, to?: number) =>
  segmentOf(
    '\xe1',
    `http://ns.adobe.com/xmp/extension/\0${'A'.repeat(32)}`,
    uint32(whole.length),
    uint32(from),
    whole.subarray(from, to)
  )

test('extended XMP loses its position wherever it is split, and in either order', async () => {
  for (let at = 1; at < xmp.length; at++) {
    const partsOf = (whole: Buffer) => [extensionOf(whole, 0, at), extensionOf(whole, at)]
    expect(await blanked('\xff\xd8', ...partsOf(xmp))).toEqual(
      joined('\xff\xd8', ...partsOf(cleanXmp))
    )
    expect(await blanked('\xff\xd8', ...partsOf(xmp).toReversed())).toEqual(
      joined('\xff\xd8', ...partsOf(cleanXmp).toReversed())
    )
  }
})

const exifSegmentOf = (part: Buffer) => segmentOf('\xe1', 'Exif\0\0', part)
const boxOf = (type: string, ...parts: Part[]) =>
  joined(uint32(joined(...parts).length + 8), type, ...parts)
const videoWith = (box: Buffer) => joined(boxOf('ftyp'), boxOf('moov', boxOf('udta', box)))
const resourceOf = (id: string, content: Buffer) =>
  joined('8BIM', id, '\0\0', uint32(content.length), content, '\0'.repeat(content.length % 2))

test.each<[string, (has: { exif: Buffer; xmp: Buffer; photo: Buffer }) => Part[]]>([
  [
    'Exif in two segments',
    has => ['\xff\xd8', ...[has.exif.subarray(0, 40), has.exif.subarray(40)].map(exifSegmentOf)]
  ],
  ['two whole blocks of Exif', has => ['\xff\xd8', ...[has.exif, has.exif].map(exifSegmentOf)]],
  [
    "Photoshop's copy of Exif and XMP",
    has => [
      '\xff\xd8',
      segmentOf(
        '\xed',
        'Photoshop 3.0\0',
        resourceOf('\x04\x24', has.xmp),
        resourceOf('\x04\x22', has.exif)
      )
    ]
  ],
  [
    "a portrait's original in XMP",
    has => {
      const whole = xmpOf(` GImage:Data="${has.photo.toString('base64')}"`)
      return ['\xff\xd8', extensionOf(whole, 0, 201), extensionOf(whole, 201)]
    }
  ],
  ["a video's thumbnail", has => [videoWith(boxOf('CNTH', boxOf('CNDA', has.photo)))]],
  [
    "a video's cover",
    has => [videoWith(boxOf('meta', uint32(0), boxOf('ilst', boxOf('covr', has.photo))))]
  ]
])('%s loses its position, and nothing else', async (_, partsOf) => {
  const clean = joined(...partsOf({ exif: cleanExif, xmp: cleanXmp, photo: cleanPhoto }))
  const original = joined(...partsOf({ exif, xmp, photo }))
  expect(original).not.toEqual(clean)
  expect(await blanked(original)).toEqual(clean)
})

test('a JPEG in a HEIC loses its position', async () => {
  const heic = fixture('located/photo.heic')
  expect(await blanked(heic, boxOf('mdat', photo))).toEqual(
    joined(await blanked(heic), boxOf('mdat', cleanPhoto))
  )
})

const chunkOf = (chunk: Buffer) => joined(uint32(chunk.length - 4), chunk, uint32(crc32(chunk)))
const pngOf = (...parts: Part[]) =>
  joined('\x89PNG\r\n\x1a\n', chunkOf(joined(...parts)), chunkOf(joined('IEND')))

/** The type and content of each chunk that a reader does not skip. */
function chunksOf(png: Buffer): Buffer[] {
  const chunks = []
  for (let at = 8; at < png.length;) {
    const end = at + 8 + png.readUInt32BE(at)
    const chunk = png.subarray(at + 4, end)
    expect(png.readUInt32BE(end)).toBe(crc32(chunk))
    if (chunk.indexOf('frEe') !== 0) chunks.push(chunk)
    else expect(chunk.subarray(4).some(byte => byte !== 0)).toBe(false)
    at = end + 4
  }
  return chunks
}

const profileOf = (type: string, bytes: Buffer) =>
  joined(`\n${type}\n    ${bytes.length}\n${bytes.toString('hex').replaceAll(/.{72}/g, '$&\n')}\n`)
const exifProfiles = [exif, cleanExif].map(each => profileOf('exif', joined('Exif\0\0', each)))
const xmpProfiles = [xmp, cleanXmp].map(each => profileOf('xmp', each))

test.each([
  ['tEXtRaw profile type exif\0', false, exifProfiles],
  ['zTXtRaw profile type APP1\0\0', true, exifProfiles],
  ['zTXtRaw profile type xmp\0\0', true, xmpProfiles],
  ['iTXtXML:com.adobe.xmp\0\x01\0en\0\0', true, [xmp, cleanXmp]],
  ['tEXtXML:com.adobe.xmp\0', false, [xmp, cleanXmp]]
])('the chunk %j of a PNG loses its position, and nothing else', async (head, isPacked, texts) => {
  const [text = joined(), clean] = texts
  const png = pngOf(head, isPacked ? deflateSync(text) : text)
  const result = await blanked(png)
  expect(result).toHaveLength(png.length)
  const [chunk = joined(), ...rest] = chunksOf(result)
  const body = chunk.subarray(head.length)
  expect([chunk.subarray(0, head.length), ...rest]).toEqual([joined(head), joined('IEND')])
  expect(isPacked ? inflateSync(body) : body).toEqual(clean)
  expect(await blanked(result)).toEqual(result)
})

const packedXmp = 'iTXtXML:com.adobe.xmp\0\x01\0\0\0'

test.each([
  ['is a coordinate', ['tEXtexif:GPSLatitude\0', '48/1, 51/1, 747/25']],
  ['would not fit again', [packedXmp, deflateSync(' gps=""')]],
  ['unpacks without end', [packedXmp, deflateSync(joined(xmp, Buffer.alloc(2 ** 26)))]]
])('a text of a PNG that %s goes as a whole', async (_, parts) => {
  const result = await blanked(pngOf(...parts))
  expect(result).toHaveLength(pngOf(...parts).length)
  expect(chunksOf(result)).toEqual([joined('IEND')])
})

test.each([
  ['has no position', [packedXmp, deflateSync(cleanXmp)]],
  ['cannot be unpacked', [packedXmp, 'damaged']],
  ["is its author's", ['tEXtComment\0', xmp]]
])('a text of a PNG that %s stays', async (_, parts) => {
  expect(await blanked(pngOf(...parts))).toEqual(pngOf(...parts))
})
