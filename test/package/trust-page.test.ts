/**
 * Each claim of the threat model, and each promise of a mailbox, is shown by a test. Its page names
 * that test in a comment after the claim: `<!-- test/FILE: part of its title -->`.
 */
import { expect, test } from 'vitest'
import { projectFiles, readText } from '../setup/project.ts'

const page = readText('test/threat-claims.md')
const groupPromises = readText('test/group-promises.md')
const reference = /<!-- (test\/\S+): (.+?) -->/g

test('each claim about an attacker names a test', () => {
  const section = page.split('\n## ').find(text => text.startsWith('Who is trusted with what'))
  const claims = section?.match(/^- .*(\n {2}.*)*/gm) ?? []
  expect(claims.length).toBeGreaterThan(100)
  expect(claims.filter(claim => claim.match(reference) === null)).toEqual([])
})

test.for(['Roles and invitations', 'A lost phone'])('each claim of "%s" names a test', title => {
  const section = page.split('\n## ').find(text => text.startsWith(title))
  const claims = section?.match(/^- .*(\n {2}.*)*/gm) ?? []
  expect(claims).not.toEqual([])
  expect(claims.filter(claim => claim.match(reference) === null)).toEqual([])
})

test('each promise of a mailbox names a test', () => {
  const section = groupPromises.split('\n## ').find(text => text.startsWith('What a mailbox'))
  const promises = section?.match(/^\| \*\*.*/gm) ?? []
  expect(promises).not.toEqual([])
  expect(promises.filter(promise => promise.match(reference) === null)).toEqual([])
})

test('each test that the pages name exists once', () => {
  for (const [, file = '', part = ''] of (page + groupPromises).matchAll(reference)) {
    expect(
      projectFiles(file),
      `correct the path ${file} in test/threat-claims.md or test/group-promises.md`
    ).toEqual([file])
    const titles = [...readText(file).matchAll(/(?:\btest|\))\(\s*(['"])(.*?)\1,/g)]
    expect(
      titles.filter(([, , title]) => title?.includes(part)),
      `test/threat-claims.md or test/group-promises.md quotes "${part}" from one title in ${file}: correct that comment`
    ).toHaveLength(1)
  }
})
