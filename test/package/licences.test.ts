/** Other people's code in `dist/` comes with its licence, and the manual names its versions. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { licencesOfModules } from '../../src/build-licences.mts'
import { newFolder } from '../setup/folders.ts'
import { readText } from '../setup/project.ts'

const manual = readText('docs/reference/dependencies.md')
const apacheTerms = 'TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION'

test('the copy of classic-level has its licence, and the manual has its version', () => {
  const folder = 'dist/carried/classic-level'
  const { version } = JSON.parse(readText(`${folder}/package.json`)) as { version: string }
  expect(readText(`${folder}/LICENSE`)).toContain('Permission is hereby granted')
  expect(manual).toContain(`\`classic-level\` ${version} `)
})

test('the manual has the versions of LevelDB and Snappy, whose licences are beside their sources', () => {
  const [, levelDb = '', snappy = ''] =
    /LevelDB (\d+\.\d+)\s+and\s+Snappy\s+(\d+(?:\.\d+)+)/.exec(manual) ?? []
  const sources = 'dist/carried/classic-level/deps'
  const header = readText(`${sources}/snappy/linux/snappy-stubs-public.h`)
  expect(
    [...header.matchAll(/#define SNAPPY_\w+ (\d+)$/gm)].map(([, part]) => part).join('.')
  ).toBe(snappy)
  for (const file of [`leveldb/leveldb-${levelDb}/LICENSE`, 'snappy/snappy/COPYING'])
    expect(readText(`${sources}/${file}`)).toContain('Redistribution and use')
})

test('the demo page has the licences of its bundles, with their versions', () => {
  const licences = readText('dist/web/THIRD-PARTY-LICENSES.txt')
  for (const text of [apacheTerms, readText('node_modules/preact/LICENSE').trim()])
    expect(licences).toContain(text)
  const { version } = JSON.parse(readText('node_modules/libp2p/package.json')) as {
    version: string
  }
  expect(licences).toContain(`Package: libp2p ${version} `)
})

test('the build fails on a bundled package whose licence it cannot find', () => {
  const root = newFolder('licences').replaceAll('\\', '/')
  onTestFinished(() => rmSync(root, { recursive: true }))
  const folder = `${root}/node_modules/outer/node_modules/@scope/inner`
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    `${folder}/package.json`,
    JSON.stringify({ name: '@scope/inner', version: '1.0.0', license: 'MIT' })
  )
  expect(() => licencesOfModules([`${folder}/index.js`])).toThrow(
    '@scope/inner 1.0.0 has no licence file'
  )
})
