/** Temporary folders. One that goes when its test ends is `temporaryFolder` in `peers.ts`. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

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

/** Writes each text to its path below `folder`. */
export function writeFiles(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
}
