/** The licence texts of other people's code in `dist/`, gathered from the installed packages. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
}

/** Most packages of libp2p offer this licence or MIT, and ship the text of neither. */
const apache = readFileSync(new URL('apache-2.0.txt', import.meta.url), 'utf8')
const offersApache = /^\(?(MIT OR )?Apache-2\.0( OR MIT)?\)?$/
const rule = `\n\n${'='.repeat(80)}\n`

/** One text for all packages that these modules of a bundler come from. */
export function licencesOfModules(moduleIds: Iterable<string>): string {
  return licencesOf([...moduleIds].flatMap(id => folderOf(id) ?? []))
}

/** One text for the packages in these folders. Throws if the licence of one is not known. */
function licencesOf(folders: readonly string[]): string {
  const sections = [...new Set([...new Set(folders)].map(sectionOf))].sort()
  const needsApache = sections.some(section => section.includes('at the end of this file'))
  return [
    'This folder has code of the packages below.',
    ...sections,
    ...(needsApache ? [apache] : [])
  ].join(rule)
}

/**
 * Vite and Rolldown add small modules of their own, with ids such as `\0vite/preload-helper.js`.
 */
function folderOf(id: string): string | undefined {
  const bundler = ['vite', 'rolldown'].find(name => id.startsWith(`\0${name}/`))
  return bundler === undefined
    ? /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(id)?.[0]
    : join('node_modules', bundler)
}

function sectionOf(folder: string): string {
  const {
    name,
    version,
    license = 'see the text'
  } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
  const texts = readdirSync(folder)
    .filter(file => /^(licen[cs]e|copying|notice)/i.test(file))
    .sort()
    // Vite's file goes on with the licences of its own dependencies, which are in no page.
    .map(file =>
      readFileSync(join(folder, file), 'utf8')
        .replace(/^# Licenses of bundled dependencies[^]*/m, '')
        .trim()
    )
  if (offersApache.test(license))
    texts.push('It is used under the Apache License 2.0, which is at the end of this file.')
  if (texts.length === 0)
    throw new Error(
      `${name} ${version} has no licence file. Find its text, and add it in src/build-licences.mts.`
    )
  return [`Package: ${name} ${version} (${license})`, ...texts].join('\n\n')
}
