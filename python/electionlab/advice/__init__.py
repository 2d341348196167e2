"""Estimates what each choice of election timeouts would cost a real cluster."""
