/** Mail goes out by a background job, which is tried again while the mail server is away. */
import type { RunningJob } from 'dynamesh/server'
import { createTransport } from 'nodemailer'
import { isDevelopment, origin, smtpUrl } from './settings.ts'

export interface Mail {
  to: string
  subject: string
  text: string
}

type Job = Pick<RunningJob, 'jobId' | 'dueAt' | 'startJob'>
type Failure = Error & { code?: string; syscall?: string; command?: string; response?: string }

// The times are those of RFC 5321, sections 4.5.3.2 and 4.5.4.1.
const minuteMs = 60_000
const giveUpMs = 5 * 24 * 60 * minuteMs
/** A mail server may take ten minutes for its last answer. An earlier retry would send a copy. */
export const mailTimeoutMs = 40 * minuteMs

const { hostname } = new URL(origin)
// Without TLS, whoever is on the way could read the mail server's password and each reset link.
const isLoopback = /^(localhost|127(\.\d+){3}|\[::1\])$/i.test(smtpUrl?.hostname ?? '')
const requireTLS = !isLoopback && smtpUrl?.searchParams.get('requireTLS') !== 'false'
const transport =
  smtpUrl && createTransport({ url: smtpUrl.href, requireTLS, greetingTimeout: 5 * minuteMs })
const from = smtpUrl?.searchParams.get('from') ?? `no-reply@${hostname}`

export async function sendMail({ to, subject, text }: Mail, { jobId, dueAt, startJob }: Job) {
  // Its link opens an account, so a mail gets into no log of production.
  if (!transport && !isDevelopment) throw new Error('Set SMTP_URL, so that the app can send mail.')
  if (!transport) return console.log(`Mail to ${to}: ${subject}\n${text}`)
  const sent = await transport
    // A crash can repeat a mail. By this id, a mailbox can tell.
    .sendMail({ from, to, subject, text, messageId: `<${jobId}@${hostname}>` })
    .catch((error: unknown) => dropOrRetry(error as Failure, Date.now() - dueAt))
  // The other recipients have the mail, so only the refused ones are tried again.
  for (const refused of sent?.rejected ?? []) await startJob('mail', { to: refused, subject, text })
}

function dropOrRetry(failure: Failure, ageMs: number): undefined {
  const { code, syscall, response, message } = failure
  if (isUndeliverable(failure) || (response && ageMs > giveUpMs)) {
    console.warn(`A mail was dropped: ${response ?? message}`)
    return
  }
  // No server was reached, so a quick retry annoys none.
  if (syscall === 'connect' || code === 'EDNS') throw failure
  // Any other 5xx may be of a wrong set-up. Such a mail waits, and `dynamesh actions` lists it.
  const retryAfterMs = response?.startsWith('5')
    ? Math.max(ageMs, 30 * minuteMs)
    : Math.min(Math.max(ageMs, minuteMs), 30 * minuteMs)
  throw Object.assign(failure, { retryAfterMs })
}

/** Anybody can type an address that does not exist. Codes like 5.1.1 are those of RFC 3463. */
function isUndeliverable({ code, command, message, response }: Failure): boolean {
  if (response === undefined) return code === 'EENVELOPE' && !message.startsWith('Invalid sender')
  if (command === 'RCPT TO') return /^5\d\d.5\.(1\.([1236]|10)|2\.\d)\b|^55[16]/.test(response)
  // The mail is too large, or its content cannot be carried.
  return command === 'DATA' && /^5\d\d.5\.(2\.3|3\.4|6\.\d)\b|^552/.test(response)
}
