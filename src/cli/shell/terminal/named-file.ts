/**
 * Resolves and reads the files that a person names on the command line. A relative path starts at
 * the command's working folder, and a failure is explained in plain words.
 */
import { existsSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { strayCharacters } from './stray-characters.ts'
import type { Terminal } from './terminal.ts'

/**
 * The absolute path of a file or folder that a person named. If a file or folder has exactly that
 * name, it is used, however odd the name is, because a peer may already have its data there. If
 * none has, a leading `~/` stands for the home folder, and a name that seems to be a mistake is
 * refused with `ERR_USAGE`.
 */
export function namedPath(terminal: Terminal, name: string): string {
  if (name === '')
    throw new StoreError(
      'ERR_USAGE',
      'A path is empty. Is a variable not set? For the current folder, write a dot.',
      {
        cause: new Error('its name is empty')
      }
    )
  const path = resolve(terminal.folder, name)
  if (existsSync(path)) return path
  const mistake = mistakeIn(name)
  const beginsAtHome = /^~([\\/]|$)/.test(name)
  if (mistake === undefined) return beginsAtHome ? join(homedir(), name.slice(1)) : path
  const message = `The path ${JSON.stringify(name)} has ${mistake}. Correct it, or, if that is really its name, create it first.`
  // The message quotes the name, but the cause does not. A user may give a secret in place of its
  // file's name, so the callers that read secrets show only the cause.
  throw new StoreError('ERR_USAGE', message, { cause: new Error(`its name has ${mistake}`) })
}

function mistakeIn(name: string): string | undefined {
  if (name === '-') return 'only a dash, which does not stand for standard input or output here'
  // `~ada/` at the start, or a segment that begins like `$HOME`, `${HOME}` or `%APPDATA%`.
  if (/^~[\w-]+[\\/]|(^|[\\/])(\$\{?[A-Za-z_]|%\w+%)/.test(name))
    return 'a variable or ~user in it, which only a shell expands'
  return strayCharacters(name)
}

/**
 * Reads a file named on the command line. Stops at `bytesMax` + 1 bytes, so that the caller can
 * detect an oversized file.
 */
export async function readNamedFile(
  terminal: Terminal,
  file: string,
  bytesMax: number
): Promise<Uint8Array> {
  try {
    await using handle = await open(namedPath(terminal, file), 'r')
    const parts: Uint8Array[] = []
    for await (const part of handle.createReadStream({
      end: bytesMax,
      autoClose: false
    }) as AsyncIterable<Uint8Array>)
      parts.push(part)
    return concatBytes(...parts)
  } catch (error) {
    const cause = isStoreError(error) ? error.cause : error
    throw new StoreError('ERR_IO', `${file} cannot be read: ${reason(cause)}.`, { cause })
  }
}

/** Why an operation on a file failed, in words. */
export function reason(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? error.code : undefined
  if (code === 'ENOENT') return 'there is no such file or folder'
  if (code === 'EACCES' || code === 'EPERM') return 'permission denied'
  if (code === 'EISDIR') return 'it is a folder'
  if (code === 'ENOTDIR') return 'a part of its path is no folder'
  if (code === 'ENOSPC') return 'the disk is full'
  if (code === 'ENAMETOOLONG') return 'its name is too long'
  return error instanceof Error ? error.message : String(error)
}
