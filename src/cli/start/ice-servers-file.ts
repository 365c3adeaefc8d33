/** `dynamesh start --ice-servers-file`. It is a file, because any user can read a process's arguments. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { IceServer } from '../../entry/public.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { iceServersIn, iceServersRule } from '../../store/engine/input/ice-servers.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { readTextFile } from '../shell/terminal/text-file.ts'

const fileBytesMax = 64 * 1024

/** Throws `ERR_CONFIG` if the file is wrong now. If it is wrong later, the peer keeps its last list. */
export async function iceServersFrom(
  terminal: Terminal,
  file: string | undefined
): Promise<PeerOptions['iceServers']> {
  if (file === undefined) return undefined
  await read(terminal, file)
  return () => read(terminal, file)
}

async function read(terminal: Terminal, file: string): Promise<readonly IceServer[]> {
  const { text } = await readTextFile(terminal, file, fileBytesMax, 'ERR_CONFIG')
  const servers = iceServersIn(parsed(text))
  if (servers !== undefined) return servers
  throw new StoreError('ERR_CONFIG', `${file} must be JSON with ${iceServersRule}.`)
}

/** The parser's error would quote the credentials. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
