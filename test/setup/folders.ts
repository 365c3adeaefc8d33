/** Temporary folders. One that goes when its test ends is `temporaryFolder` in `peers.ts`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** An empty folder that the caller removes. Keep `name` short: the path of a socket is limited. */
export function newFolder(name: string): string {
  return mkdtempSync(join(tmpdir(), `dynamesh-${name}-`))
}

/** An empty folder for a script, which is removed when the process exits. */
export function folderUntilExit(name: string): string {
  const folder = newFolder(name)
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  return folder
}
