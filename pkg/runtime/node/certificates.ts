import { X509Certificate } from "node:crypto";

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Parses a PEM bundle in order; the leaf certificate comes first.
 * @throws the `node:crypto` error for an invalid certificate
 */
export function toCertificates(text: string): readonly X509Certificate[] {
  return (text.match(PEM) ?? []).map((pem) => new X509Certificate(pem));
}

/** Expiry as Unix time in milliseconds. */
export const expiryOf = (certificate: X509Certificate): number => Date.parse(certificate.validTo);
