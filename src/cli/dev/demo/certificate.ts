/**
 * The self-signed certificate of `--lan`. It is kept between runs, because a browser warns again of
 * each new certificate.
 */
// oxlint-disable-next-line import/no-unassigned-import -- the X.509 library needs this polyfill
import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import { createPrivateKey, KeyObject, X509Certificate } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { unwritable } from './layout.ts'

const dayMs = 86_400_000
const validDays = 365

/** A certificate for these IP addresses and its private key, as one PEM text. */
export async function demoCertificate(folder: string, hosts: readonly string[]): Promise<string> {
  const file = join(folder, 'lan.pem')
  const saved = await readFile(file, 'utf8').catch(() => '')
  if (isUsable(saved, hosts)) return saved
  const pem = await createCertificate(hosts)
  await writeFile(file, pem, { mode: 0o600 }).catch((error: unknown) => {
    throw unwritable(folder, error)
  })
  return pem
}

function isUsable(pem: string, hosts: readonly string[]): boolean {
  try {
    const certificate = new X509Certificate(pem)
    return (
      certificate.checkPrivateKey(createPrivateKey(pem)) &&
      Date.parse(certificate.validFrom) <= Date.now() &&
      Date.parse(certificate.validTo) > Date.now() + dayMs &&
      hosts.every(host => certificate.checkIP(host) !== undefined)
    )
  } catch {
    return false
  }
}

async function createCertificate(hosts: readonly string[]): Promise<string> {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      name: 'CN=dynamesh demo',
      // A phone's clock may be behind.
      notBefore: new Date(Date.now() - dayMs),
      notAfter: new Date(Date.now() + validDays * dayMs),
      signingAlgorithm: algorithm,
      keys,
      extensions: [
        // This is no certificate authority (`false`), and the extension is critical (`true`).
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
        new x509.SubjectAlternativeNameExtension(
          hosts.map(value => ({ type: 'ip' as const, value }))
        )
      ]
    },
    crypto
  )
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' })
  return `${certificate.toString('pem')}\n${key}`
}
