"""Payments by bank card, on the payment page of a provider.

The visitor *authorises* the highest cost on that page before the sale begins: the bank holds the
money for some days. At the end, the kiosk *captures* the cost, and the bank releases the rest.

| module | job |
|---|---|
| `provider` | what a provider must do |
| `stripe` | Stripe as a provider |
| `stripe_key` | the file with the operator's key |
| `records` | the journal's record of a payment |
| `payments` | moves the money of sales: `Payments` for bank cards and prepaid cards |
| `payment_alerts` | the payments that need staff |
| `refunds` | orders refunds, and follows them until they are paid |
| `staff_refunds` | what `site refund` orders |
| `repayments` | a copy of the provider's refunds and disputes |
| `bookings` | compares that copy with a payment's credit notes |
| `books` | reads the provider hourly, and issues the missing documents |
| `page_check` | knows whether payment pages can be opened |
| `account_check` | the doctor's check of key and account |
| `sales` | opens payment pages, and begins a sale when its page is paid |
| `setup` | starts all this for a kiosk's settings |
"""
