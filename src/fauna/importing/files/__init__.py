"""Reading of tabular files, and inference of their columns' types."""
