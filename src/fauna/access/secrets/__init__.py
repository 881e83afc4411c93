"""Column-level secrets: ENCRYPTED and HASHED values, row keys and crypto-shredding."""
