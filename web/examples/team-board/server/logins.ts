/**
 * Logins as signed cookies. Anybody may be any sample account, so replace this file with your own
 * login.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Request, Response } from 'express'
import { accountOf } from '../accounts.ts'

const cookie = 'team-board-login'
const lifetimeMs = 7 * 24 * 3_600_000

export function loginsWith(secret: string) {
  const signed = (text: string): string =>
    `${text}.${createHmac('sha256', secret).update(`${cookie} ${text}`).digest('base64url')}`
  return {
    logIn(response: Response, user: string): void {
      if (accountOf(user) === undefined) return void response.sendStatus(401)
      response.cookie(cookie, signed(`${user}.${Date.now() + lifetimeMs}`), {
        httpOnly: true,
        sameSite: 'strict',
        maxAge: lifetimeMs
      })
      response.sendStatus(204)
    },

    logOut(response: Response): void {
      response.clearCookie(cookie).sendStatus(204)
    },

    userOf(request: Request): string | undefined {
      const given =
        new RegExp(`(?:^|; )${cookie}=([^;]*)`).exec(request.get('cookie') ?? '')?.[1] ?? ''
      const [user = '', endsAt = ''] = given.split('.')
      const isValid = areEqual(given, signed(`${user}.${endsAt}`)) && Number(endsAt) > Date.now()
      return isValid ? user : undefined
    }
  }
}

function areEqual(one: string, other: string): boolean {
  const [a, b] = [Buffer.from(one), Buffer.from(other)]
  return a.length === b.length && timingSafeEqual(a, b)
}
