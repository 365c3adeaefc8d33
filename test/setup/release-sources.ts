/** The sources of an earlier release. They lie inside the project, so that they find its packages. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { projectFolder } from './project.ts'

/** Imports `src/entry/NAME.ts` of a commit. */
export async function entryOfRelease<Entry>(commit: string, name: string): Promise<Entry> {
  return (await import(join(entriesOfRelease(commit), `${name}.ts`))) as Entry
}

/** The folder `src/entry` of a commit. */
export function entriesOfRelease(commit: string): string {
  const sources = join(projectFolder, '.cache', 'sources')
  const folder = join(sources, `${commit}-src`)
  if (!existsSync(folder)) {
    mkdirSync(sources, { recursive: true })
    const draft = mkdtempSync(`${folder}-`)
    const input = execFileSync('git', ['archive', commit, 'src', 'package.json', 'tsconfig.json'], {
      cwd: projectFolder,
      maxBuffer: 2 ** 26
    })
    execFileSync('tar', ['-x', '-C', draft], { input })
    // Another worker may have been quicker.
    if (existsSync(folder)) rmSync(draft, { recursive: true })
    else renameSync(draft, folder)
  }
  return join(folder, 'src', 'entry')
}
