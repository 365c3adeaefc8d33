/** Rivals that only a benchmark needs are installed when it runs, and not with the project. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/**
 * Returns a temporary folder with these packages and files, which is kept for the next run. The
 * files can import the packages.
 */
export function installRival(
  dependencies: Readonly<Record<string, string>>,
  files: Readonly<Record<string, string>> = {}
): string {
  const all = { ...files, 'package.json': JSON.stringify({ private: true, dependencies }) }
  const digest = createHash('sha256').update(JSON.stringify(all)).digest('hex')
  const folder = join(tmpdir(), `dynamesh-rival-${digest.slice(0, 16)}`)
  if (existsSync(folder)) return folder
  // An install that fails leaves nothing that the next run would take for whole.
  const draft = `${folder}.${process.pid}`
  mkdirSync(draft)
  for (const [name, text] of Object.entries(all)) writeFileSync(join(draft, name), text)
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  execFileSync('npm', ['install', ...flags], { cwd: draft, stdio: ['ignore', 2, 2] })
  renameSync(draft, folder)
  return folder
}
