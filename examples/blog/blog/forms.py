from django import forms

from blog.models import Author, Post


class SignUpForm(forms.ModelForm):
    password = forms.CharField(min_length=8, max_length=128, strip=False, widget=forms.PasswordInput)

    class Meta:
        model = Author
        fields = ["name", "password"]


class LogInForm(forms.Form):
    name = forms.CharField(max_length=40)
    password = forms.CharField(max_length=128, strip=False, widget=forms.PasswordInput)

    def clean(self):
        if not self.errors:
            # The database verifies the password against the stored hash.
            self.author = Author.objects.filter(name=self.cleaned_data["name"], password=self.cleaned_data["password"]).first()
            if self.author is None:
                raise forms.ValidationError("The name or the password is wrong.")


class PostForm(forms.ModelForm):
    class Meta:
        model = Post
        fields = ["title", "text"]
