// Stand-ins for the packages `stripe` and `resend`. One throws its errors, and the other returns them.

const post = (url, content, { idempotencyKey } = {}) => fetch(url, {
  method: 'POST', body: JSON.stringify(content), headers: idempotencyKey ? { 'Idempotency-Key': idempotencyKey } : {},
})

const stripeResourceAt = url => ({
  async create(content, options) {
    const response = await post(url, content, options)
    const answer = await response.json()
    if (response.ok) return answer
    const { type, code, param, message } = answer.error
    throw Object.assign(new Error(message), {
      type: type === 'card_error' ? 'StripeCardError' : 'StripeAPIError', code, param, statusCode: response.status,
      headers: Object.fromEntries(response.headers),
    })
  },
})

export const stripeAt = url => ({ charges: stripeResourceAt(`${url}/charges`), refunds: stripeResourceAt(`${url}/refunds`) })

export const resendAt = url => ({
  emails: {
    async send(mail, options) {
      try {
        const response = await post(`${url}/emails`, mail, options)
        const [answer, headers] = [await response.json(), Object.fromEntries(response.headers)]
        return response.ok ? { data: answer, error: null, headers } : { data: null, error: answer, headers }
      } catch {
        const error = { statusCode: null, name: 'application_error', message: 'The mail service cannot be reached.' }
        return { data: null, error, headers: null }
      }
    },
  },
})
