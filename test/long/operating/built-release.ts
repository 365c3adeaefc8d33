/**
 * Builds a release from the git history, with the dependencies that its own lock file names. The
 * result is kept in `.cache/`.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectFolder } from '../../setup/project.ts'
import type { Release } from '../../setup/releases/fixtures.ts'

/**
 * Answers the folder of the built release. Ends the process if the history does not have its
 * commit.
 */
export function builtRelease({ name, commit }: Release): string {
  const folder = join(projectFolder, '.cache', 'releases', name)
  const mark = join(folder, 'BUILT')
  if (existsSync(mark)) return folder
  const archive = spawnSync('git', ['archive', commit], {
    cwd: projectFolder,
    maxBuffer: 256 * 1024 * 1024
  })
  if (archive.status !== 0) {
    console.error(
      `Release ${name} cannot be built, because the git history of ${projectFolder} does not have the commit ${commit}.`
    )
    console.error(
      'In a shallow clone, run "git fetch --unshallow". A copy without history must be cloned from the repository.'
    )
    console.error(`git said: ${archive.error?.message ?? archive.stderr.toString().trim()}`)
    process.exit(2)
  }
  console.log(`Building release ${name} in ${folder}. This is done once.`)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  execFileSync('tar', ['-x', '-C', folder], { input: archive.stdout })
  const options = { cwd: folder, stdio: 'inherit', shell: process.platform === 'win32' } as const
  execFileSync(
    'npm',
    ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'],
    options
  )
  execFileSync('npm', ['run', '--silent', 'build'], options)
  writeFileSync(mark, '')
  return folder
}
