/** What the starter does with each answer of a real mail server. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import { SMTPServer } from 'smtp-server'
import { expect, onTestFinished, test } from 'vitest'
import { projectFolder } from '../../../setup/project.ts'

const refusals: Readonly<Record<string, readonly [number, string]>> = {
  'unknown@a.example': [550, '5.1.1 User unknown'],
  'relay@a.example': [550, 'relay not permitted'],
  'grey@a.example': [451, '4.7.1 Greylisted']
}
const program = `
  const { sendMail } = await import('./web/starter/server/mail.ts')
  console.warn = () => console.log('dropped')
  const startJob = (_, { to }) => console.log('again to ' + to)
  for (const [to, days] of JSON.parse(process.argv[1]))
    await sendMail({ to, text: 'Hi' }, { jobId: '1', dueAt: Date.now() - days * 864e5, startJob })
      .catch(({ retryAfterMs }) => console.log('rests ' + retryAfterMs / 60_000))`

const send = (url: string, mails: unknown) =>
  promisify(execFile)(
    process.execPath,
    ['--input-type=module', '-e', program, JSON.stringify(mails)],
    {
      cwd: projectFolder,
      env: { SMTP_URL: url }
    }
  )

test('a refused mail is dropped, or rests for minutes', async () => {
  const smtp = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    onRcptTo({ address }, _, done) {
      const [responseCode, text] = refusals[address] ?? []
      done(text ? Object.assign(new Error(text), { responseCode }) : null)
    }
  })
  await once(smtp.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => smtp.close())
  const mails = [
    ['', 0, 'dropped'],
    ['Cara', 0, 'dropped'],
    ['unknown@a.example', 0, 'dropped'],
    ['relay@a.example', 0, 'rests 30'],
    ['relay@a.example', 6, 'dropped'],
    ['grey@a.example', 0, 'rests 1'],
    ['grey@a.example', 1, 'rests 30'],
    ['ada@a.example, grey@a.example', 0, 'again to grey@a.example']
  ]
  const { stdout } = await send(
    `smtp://127.0.0.1:${(smtp.server.address() as AddressInfo).port}`,
    mails
  )
  expect(stdout.trim().split('\n')).toEqual(mails.map(mail => mail[2]))
})

test('a mail to another machine waits for TLS, unless the URL says otherwise', async () => {
  const recipients: string[] = []
  const smtp = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    onRcptTo({ address }, _, done) {
      recipients.push(address)
      done()
    }
  })
  await once(smtp.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => smtp.close())
  // This is 127.0.0.1 in a notation that the starter does not count as its own machine.
  const url = `smtp://[::ffff:127.0.0.1]:${(smtp.server.address() as AddressInfo).port}`
  expect((await send(url, [['ada@a.example', 0]])).stdout).toBe('rests 30\n')
  await send(`${url}?requireTLS=false`, [['ben@a.example', 0]])
  expect(recipients).toEqual(['ben@a.example'])
})

test('quotes that Docker has kept around a value are named', async () => {
  await expect(send("'smtp://127.0.0.1'", [])).rejects.toThrow('SMTP_URL is in quotes')
})
