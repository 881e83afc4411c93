"""Rules for secret columns that apply to whole bound queries."""
