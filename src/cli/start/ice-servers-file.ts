/**
 * Reads the STUN and TURN servers of `dynamesh start --ice-servers-file`. They have credentials,
 * and so come in a file: any user can read a process's arguments.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { iceServersMax } from '../../dynamo/core/limits.ts'
import type { IceServer } from '../../entry/public.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { iceServersIn } from '../../store/engine/input/ice-servers.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { readTextFile } from '../shell/terminal/text-file.ts'

const fileBytesMax = 64 * 1024
const example = JSON.stringify([
  { urls: 'stun:edge.example' },
  { urls: 'turn:edge.example', username: 'NAME', credential: 'PASSWORD' }
])

/**
 * Returns the option `iceServers` as a function that reads the file anew at each call. The file is
 * also read once here, so that a bad one fails the start with `ERR_CONFIG`. If a later read fails,
 * the peer keeps its last list.
 */
export async function iceServersFrom(
  terminal: Terminal,
  file: string | undefined
): Promise<PeerOptions['iceServers']> {
  if (file === undefined) return undefined
  await read(terminal, file)
  return () => read(terminal, file)
}

async function read(terminal: Terminal, file: string): Promise<readonly IceServer[]> {
  const text = await readTextFile(terminal, file, fileBytesMax, 'ERR_CONFIG')
  const servers = iceServersIn(parsed(text))
  if (servers !== undefined) return servers
  throw new StoreError(
    'ERR_CONFIG',
    `${file} must be JSON with an array of at most ${iceServersMax} servers, such as ${example}`
  )
}

/** Parses JSON. The parser's error is dropped, because it would quote the credentials. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
