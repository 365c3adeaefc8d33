/**
 * The one reader of files that people write or save: configuration, secrets, keys and tickets. It
 * takes UTF-8, with or without a byte order mark.
 */
import { isUtf8 } from 'node:buffer'
import { StoreError, type ErrorCode } from '../../../dynamo/core/errors.ts'
import { readNamedFile } from './named-file.ts'
import type { Terminal } from './terminal.ts'

/**
 * Reads `file`. Throws `ERR_IO` if it cannot be read, and `code` if it is too large or is not
 * UTF-8.
 */
export async function readTextFile(
  terminal: Terminal,
  file: string,
  bytesMax: number,
  code: ErrorCode
): Promise<string> {
  const bytes = await readNamedFile(terminal, file, bytesMax)
  if (bytes.length > bytesMax)
    throw new StoreError(code, `${file} has more than ${bytesMax} bytes. Is it the right file?`)
  return textIn(bytes, file, code)
}

/**
 * Decodes UTF-8, and drops a byte order mark. Other bytes give an error with this `code`, whose
 * message names `source` as the place that they came from.
 */
export function textIn(bytes: Uint8Array, source: string, code: ErrorCode): string {
  // UTF-16 without a byte order mark can pass as UTF-8 with zero bytes in it, so zero bytes are
  // refused. A secret that was misread in that way would differ from the one that its writer meant.
  if (isUtf8(bytes) && !bytes.includes(0)) return new TextDecoder().decode(bytes)
  throw new StoreError(
    code,
    `${source} is not text in UTF-8. Save the same text as UTF-8. ` +
      'The ">" of Windows PowerShell writes UTF-16, which this converts: (Get-Content FILE) | Set-Content -Encoding utf8 FILE'
  )
}
