/**
 * A secret derives the cluster's key, so no release may read other secrets from the same file or
 * variable. It reads the same ones, or refuses with the cause and the step. The expected secrets
 * here are those that 0.10.0 reads, and never change.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { credentialOptions } from '../../../src/cli/access/secrets.ts'
import { startCommand } from '../../../src/cli/commands/start.ts'
import { parseInvocation } from '../../../src/cli/shell/invocation/arguments.ts'
import type { Terminal } from '../../../src/cli/shell/terminal/terminal.ts'
import { meantSecret } from '../../../src/store/engine/input/secret.ts'
import { temporaryFolder } from '../../setup/peers.ts'

const secret = '7kq2m-x9fhe-3tzpw-c6dnr-8vbya'
const oldSecret = '4hjs8-w2ekc-9mfxq-t7pza-5ndug'
const password = 'k9$Lm=2xQ!vR7&pZ4wT@'
const phrase = 'seven plain words make quite good locks'
const base64 = 'Zk3vQ9xT1bHs7LwPq2Rn8YcJ5mUe0AdG4iKoV6tXyB+fNzC/hWjMrE3lSgDu9paO'
const hex = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'
const exact = 'dynamesh-exact:'

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
type Content = string | Buffer

/** What 0.10.0 read, and the secrets that it derived its keys from. */
const unchanged: readonly (readonly [content: string, secrets: readonly string[]])[] = [
  [secret, [secret]],
  [`\uFEFF${secret}\r\n`, [secret]],
  [`\u00A0\t${secret}\u3000\r${oldSecret}\r`, [secret, oldSecret]],
  [`# für den Laden\n#\n#note\n  ## a note\n${secret}\n`, [secret]],
  [`${secret}\n# ${oldSecret}\n#${oldSecret}\n`, [secret]],
  [`${secret.slice(0, 24)}\n${secret.slice(24)}\n`, [secret]],
  [`${secret.slice(0, 15)}\r\n# a note\r\n  ${secret.slice(15)}`, [secret]],
  [secret.toUpperCase(), [secret.toUpperCase()]],
  [`shop:${secret}`, [`shop:${secret}`]],
  [secret + oldSecret, [secret + oldSecret]],
  [`${password}\n${secret}`, [password, secret]],
  [`"${password}`, [`"${password}`]],
  [`${password}#x`, [`${password}#x`]],
  [`${phrase}\n`, [phrase]],
  [phrase.replace(' ', '  '), [phrase.replace(' ', '  ')]],
  [`${password}u\u0308`, [`${password}u\u0308`]],
  [`${password}می\u200cخانه`, [`${password}می\u200cخانه`]],
  [`${base64.slice(0, 43)}=\n`, [`${base64.slice(0, 43)}=`]],
  [`${hex}\n${hex.slice(32)}${hex.slice(0, 32)}`, [hex, hex.slice(32) + hex.slice(0, 32)]],
  [`${exact}"${secret}"`, [`"${secret}"`]],
  [`${exact} #${password} \n${exact}${phrase}`, [`#${password}`, phrase]],
  [`${exact}${exact}${secret}`, [exact + secret]]
]

/** What 0.10.0 read too. The step that the refusal names gives `mended`, with the same secrets. */
const needingAStep: readonly (readonly [
  content: Content,
  step: string,
  mended: string,
  secrets: readonly string[]
])[] = [
  ...[
    utf16(`\uFEFF${secret}\r\n`),
    utf16(secret),
    utf16(`\uFEFF${secret}`).swap16(),
    utf16(secret).swap16()
  ].map(bytes => [bytes, 'Save the same text as UTF-8', secret, [secret]] as const),
  ...['//', ';', '--', '::', '/*', '<!--', 'REM'].map(
    mark =>
      [
        `${mark} ${phrase}\n${secret}`,
        'Begin a comment with #',
        `# ${phrase}\n${secret}`,
        [secret]
      ] as const
  ),
  [`${secret}\n;${oldSecret}`, 'Begin a comment with #', `${secret}\n#${oldSecret}`, [secret]],
  [`${secret}\n//${oldSecret}`, 'Begin a comment with #', `${secret}\n#${oldSecret}`, [secret]],
  [`--\n${secret}`, 'unless it begins with #', `#\n${secret}`, [secret]],
  [`${secret}/shop`, exact, `${exact}${secret}/shop`, [`${secret}/shop`]]
]

/** What 0.10.0 refused too. */
const refused: readonly (readonly [content: Content, cause: string])[] = [
  [`"${secret}" `, 'quotes around it'],
  [`‘${password}’`, 'quotes around it'],
  [`DYNAMESH_SECRET=${password}`, 'NAME=value'],
  [`export secret='${password}'`, 'NAME=value'],
  [`$env:S = "${secret}"`, 'words added'],
  [`secret: ${secret}`, 'words added'],
  [`{"secret":"${secret}"}`, 'words added'],
  [`${password} # the new one`, 'a comment in it'],
  [`${secret}\u200b`, 'invisible character'],
  [`${secret},`, 'punctuation'],
  [`s=${secret}`, 'words added'],
  [secret.replace('-', '- '), 'spaces'],
  [secret.replaceAll('-', '–'), 'punctuation'],
  [`${secret} ${oldSecret}`, 'words added'],
  [`#${password}`, 'only comments'],
  [`# ${secret}`, 'only comments'],
  [`// ${phrase}`, 'may be a remark'],
  [`The secret of the shop cluster, do not share\n${secret}`, 'may be a remark'],
  [Buffer.from(`${secret}ü\n`, 'latin1'), 'UTF-8'],
  [utf16(`\uFEFF${secret}`.replace(/./gs, '$&\0')), 'UTF-8'],
  [Buffer.concat([Buffer.from(`${secret}\n`), utf16(`${oldSecret}\r\n`)]), 'UTF-8'],
  [Buffer.concat([utf16(`\uFEFF${secret}\r\n`), Buffer.from(`${oldSecret}\n`)]), 'UTF-8']
]

/** The secrets or the refusal: from a file, and for a text also from the variable. */
async function outcomesOf(content: Content): Promise<readonly (readonly string[] | string)[]> {
  const folder = await temporaryFolder()
  await writeFile(join(folder, 'saved'), content)
  const outcome = (words: readonly string[], environment: Terminal['environment']) =>
    credentialOptions(parseInvocation(startCommand, words), {
      folder,
      environment
    } as Terminal).then(options => [options.secret ?? []].flat().map(meantSecret), String)
  return Promise.all([
    outcome(['--secret-file', 'saved'], {}),
    ...(typeof content === 'string' ? [outcome([], { DYNAMESH_SECRET: content })] : [])
  ])
}

async function expectSecrets(content: Content, secrets: readonly string[]): Promise<void> {
  for (const outcome of await outcomesOf(content)) expect(outcome).toEqual(secrets)
}

async function expectRefusal(content: Content, ...told: readonly string[]): Promise<void> {
  for (const outcome of await outcomesOf(content)) {
    expect(outcome).toMatch(/saved|DYNAMESH_SECRET/)
    for (const words of told) expect(outcome).toContain(words)
    for (const hidden of [secret, oldSecret, password, phrase])
      expect(outcome).not.toContain(hidden.slice(6, 16))
  }
}

test.each(unchanged)('%j gives the secrets that it always gave', async (content, secrets) => {
  await expectSecrets(content, secrets)
})

test.each(needingAStep)(
  'a form that is no longer read is refused with the step that gives its secrets back (%#)',
  async (content, step, mended, secrets) => {
    await expectRefusal(content, step)
    await expectSecrets(mended, secrets)
  }
)

test.each(refused)(
  'a mistake is refused with its cause, and is not quoted (%#)',
  async (content, cause) => {
    await expectRefusal(content, cause, typeof content === 'string' ? exact : 'Save')
  }
)
