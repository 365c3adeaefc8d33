/** Decodes the file of an import, in UTF-8 unless `--encoding` names another encoding. */
import { badFile } from './faults.ts'

export const lineBreaksIn = (text: string): number => text.match(/\r\n?|\n/g)?.length ?? 0

/** Each encoding's byte order mark, in hex. */
const byteOrderMarks = { 'utf-8': 'efbbbf', 'utf-16le': 'fffe', 'utf-16be': 'feff' }
const markBytesMax = 3

/**
 * Yields the file's text without its byte order mark. A *fault* is a malformed byte sequence, or a
 * zero byte that suggests UTF-16. At the first fault, this yields the text before it, and then
 * throws `ERR_VALUE_MALFORMED` with the fault's line.
 */
export async function* decodedChunks(
  chunks: AsyncIterable<Uint8Array>,
  namedEncoding: string | undefined
): AsyncIterable<string> {
  const decoder = new TextDecoder(namedEncoding ?? 'utf-8', { fatal: true })
  // UTF-16 without a byte order mark can pass for valid UTF-8 with zero bytes in it. So by default
  // any zero byte is a fault. A user whose cells really have zero bytes can say `--encoding utf-8`.
  // Then only a zero byte next to a line break is a fault, which still catches UTF-16.
  const zeroByte = namedEncoding === undefined ? /\0/ : /\0[\r\n]|[\r\n]\0/
  let line = 1
  let lastCharacter = ''

  function* decode(chunk: Uint8Array | undefined): Iterable<string> {
    const text = decoded(decoder, chunk)
    const isSound = text !== undefined && !zeroByte.test(text)
    const soundPart = isSound ? text : textBeforeFault(chunk, decoder.encoding)
    // A chunk may end between CR and LF.
    line += lineBreaksIn(lastCharacter + soundPart) - lineBreaksIn(lastCharacter)
    lastCharacter = soundPart.slice(-1)
    yield soundPart
    if (!isSound)
      throw badFile(
        `the file is not text in ${decoder.encoding.toUpperCase()}${text === undefined ? '' : ', since it has zero bytes'}; ` +
          'save it as UTF-8, or name its encoding, like --encoding windows-1252 or --encoding utf-16le',
        line
      )
  }

  let start = Buffer.alloc(0)
  for await (const chunk of chunks) {
    // A chunk may end inside the mark.
    if (start.length < markBytesMax) {
      start = Buffer.concat([start, chunk.subarray(0, markBytesMax)])
      mustFitByteOrderMark(start, decoder.encoding)
    }
    yield* decode(chunk)
  }
  yield* decode(undefined)
}

/**
 * A `TextDecoder` reads another encoding's mark as text. Ada's script always says `--encoding
 * windows-1252`, and Ben sends her a file in UTF-8: his "Müller" would be stored as "MÃ¼ller".
 */
function mustFitByteOrderMark(start: Buffer, encoding: string): void {
  const hex = start.toString('hex')
  const [marked] = Object.entries(byteOrderMarks).find(([, mark]) => hex.startsWith(mark)) ?? []
  if (marked === undefined || marked === encoding) return
  throw badFile(
    `the file is not text in ${encoding.toUpperCase()}, since it has the byte order mark of ` +
      `${marked.toUpperCase()}; read it with --encoding ${marked}`,
    1
  )
}

/** `undefined` for `chunk` ends the file. The result is `undefined` for malformed bytes. */
function decoded(decoder: TextDecoder, chunk: Uint8Array | undefined): string | undefined {
  try {
    return decoder.decode(chunk, { stream: chunk !== undefined })
  } catch {
    return undefined
  }
}

/**
 * Returns the chunk's text before its first fault, from which the fault's line is counted. A fatal
 * decoder does not say where it has failed, so this uses a lenient one, which puts U+FFFD there.
 * The chunk may begin in the middle of a character, which gives U+FFFD too, so those at the start
 * are skipped.
 */
function textBeforeFault(chunk: Uint8Array | undefined, encoding: string): string {
  const lenient = new TextDecoder(encoding).decode(chunk).replace(/^\uFFFD{1,3}/, '')
  return lenient.slice(0, Math.max(lenient.search(/[\0\uFFFD]/), 0))
}
