/**
 * Files of earlier commits. A ZIP and a shallow clone have none, so `npm test` leaves each test
 * file that imports this one to `npm run test:rest`.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { projectFolder } from './project.ts'

/** The first release. A clone that has it has all later ones. */
const oldestCommit = 'ab2b810'

export const missingHistory: string =
  'The tests against earlier releases need git and the history of the repository, which are ' +
  'missing here. In a shallow clone, run "git fetch --unshallow". In place of a ZIP, use ' +
  '"git clone". "npm test" needs no history, and hides it from its tests.'

export function hasHistory(): boolean {
  return spawnSync('git', ['cat-file', '-e', oldestCommit], { cwd: projectFolder }).status === 0
}

export function requireHistory(): void {
  if (!hasHistory()) throw new Error(missingHistory)
}

const git = (...words: readonly string[]): Buffer =>
  execFileSync('git', words, { cwd: projectFolder, maxBuffer: 2 ** 26 })

/** The folder `src` of a commit. It lies inside the project, so that it finds the packages. */
export function sourcesOfRelease(commit: string): string {
  requireHistory()
  const sources = join(projectFolder, '.cache', 'sources')
  const folder = join(sources, `${commit}-src`)
  if (!existsSync(folder)) {
    mkdirSync(sources, { recursive: true })
    const draft = mkdtempSync(`${folder}-`)
    const input = git('archive', commit, 'src', 'package.json', 'tsconfig.json')
    execFileSync('tar', ['-x', '-C', draft], { input })
    // Another worker may have been quicker.
    if (existsSync(folder)) rmSync(draft, { recursive: true })
    else renameSync(draft, folder)
  }
  return join(folder, 'src')
}

/** The folder `src/entry` of a commit. */
export const entriesOfRelease = (commit: string): string => join(sourcesOfRelease(commit), 'entry')

/** Imports `src/entry/NAME.ts` of a commit. */
export async function entryOfRelease<Entry>(commit: string, name: string): Promise<Entry> {
  return (await import(join(entriesOfRelease(commit), `${name}.ts`))) as Entry
}
