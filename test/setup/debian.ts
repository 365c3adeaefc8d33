/** The Debian packages that a longer run needs. */
import { execFileSync, spawnSync } from 'node:child_process'

/** `packages` names the package of each program. */
export function ensurePrograms(packages: Readonly<Record<string, string>>): void {
  const missing = Object.entries(packages).flatMap(([program, name]) =>
    spawnSync('which', [program]).status === 0 ? [] : [name]
  )
  if (missing.length === 0) return
  const install = ['install', '-y', '--no-install-recommends', ...missing]
  // Only on request: Debian also starts the servers among them.
  if (!process.argv.includes('--install'))
    throw new Error(
      `Programs are missing. Add "-- --install" as root, or run: sudo apt-get ${install.join(' ')}`
    )
  for (const words of [['update'], install]) execFileSync('apt-get', words, { stdio: 'inherit' })
}
